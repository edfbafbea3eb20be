/**
 * Decides whether a stage gets `assist` (SPEC CDK6). An application that adapts `maintain` or `deliver`, as with a key,
 * a network or a permissions boundary, would otherwise deploy a function that does their work without those changes.
 */
import { isDeepStrictEqual } from 'node:util';
import { type CfnResource, Stack } from 'aws-cdk-lib';
import type { CfnRole } from 'aws-cdk-lib/aws-iam';
import { CfnInclude } from 'aws-cdk-lib/cloudformation-include';
import type { Construct } from 'constructs';
import { suppressionsOf } from './nag-suppressions.ts';

const CALLERS = ['Maintain', 'Deliver'];
const PARTS = ['LambdaFunction', 'Role', 'LogGroup'];

/** Records lookups, because a grant to a role changes another resource, which may be in another stack. */
export class WatchedInclude extends CfnInclude {
  readonly lookedUp = new Set<string>();

  override getResource(id: string): CfnResource {
    this.lookedUp.add(id);
    return super.getResource(id);
  }
}

/** Returns the id of a caller's resource that the application may have adapted, unless it also knows of `assist`. */
export function findAdaptedAlone({ lookedUp, node }: WatchedInclude): string | undefined {
  if ([...lookedUp].some(isOfAssist)) return undefined;
  const suppressions = (id: string) => suppressionsOf(node.tryFindChild(id));
  for (const part of PARTS) {
    for (const id of CALLERS.map((caller) => `${caller}${part}`)) {
      if (lookedUp.has(id)) return id;
      // cdk-nag 2 also finds a resource by its path.
      if (!isDeepStrictEqual(suppressions(id), suppressions(`Assist${part}`))) return id;
    }
  }
  return undefined;
}

function isOfAssist(id: string): boolean {
  return id.includes('Assist');
}

/** `dependent` waits for every function of the stage. */
export function removeAssist({ node }: CfnInclude, dependent: Construct): void {
  for (const child of node.children.filter((one) => isOfAssist(one.node.id))) {
    dependent.node.removeDependency(child);
    node.tryRemoveChild(child.node.id);
  }
  for (const caller of CALLERS) {
    const resource = node.tryFindChild(`${caller}LambdaFunction`) as CfnResource | undefined;
    resource?.addPropertyDeletionOverride('Environment.Variables.VARVE_ASSIST_FUNCTION');
    const role = node.tryFindChild(`${caller}Role`) as CfnRole | undefined;
    if (role) removePermission(role);
  }
}

/** An override can address a statement by its index, so the others must keep theirs. */
function removePermission(role: CfnRole): void {
  const invokesAssist = (statement: unknown): boolean =>
    /:function:varve-[\w-]+-assist"/.test(JSON.stringify(Stack.of(role).resolve(statement)));
  const policies = Array.isArray(role.policies) ? role.policies : [];
  for (const policy of policies) {
    const statements: unknown = 'policyDocument' in policy && policy.policyDocument.Statement;
    if (!Array.isArray(statements)) continue;
    const index = statements.findIndex(invokesAssist);
    if (index >= 0) statements.splice(index, 1);
  }
}
