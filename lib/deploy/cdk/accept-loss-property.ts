/** Passes `acceptLoss` to the custom resource that applies the definitions (SPEC CDK8). */

import { type CfnResource, Stack } from 'aws-cdk-lib';
import type { Construct } from 'constructs';
import { isFields } from '../../wire/fields.ts';
import type { AcceptLoss } from './definitions.ts';

export interface AcceptLossProps {
  /**
   * Lets a deployment remove or repeat messages by setting these values, as in `{ logs: { max_age: '7D' } }`. A policy is
   * accepted under its own name, and a group as `STREAM/GROUP`.
   */
  readonly acceptLoss?: AcceptLoss | undefined;
}

/** A stack can attach the same stage several times. */
const acceptedByStage = new WeakMap<Construct, AcceptLoss>();

export function addAcceptedLoss(stage: Construct, { acceptLoss }: AcceptLossProps): void {
  if (acceptLoss === undefined) return;
  if (!isFields(acceptLoss) || !Object.values(acceptLoss).every(isFields))
    throw new Error("acceptLoss must name each value, as in { logs: { max_age: '7D' } }");
  const accepted = { ...acceptedByStage.get(stage), ...acceptLoss };
  acceptedByStage.set(stage, accepted);
  const resource = stage.node.findChild('Definitions').node.defaultChild as CfnResource;
  // A string, because CloudFormation would turn numbers and booleans into strings.
  resource.addPropertyOverride('AcceptLoss', Stack.of(stage).toJsonString(accepted));
}
