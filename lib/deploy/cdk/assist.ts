/**
 * Decides whether a stage gets `assist` (SPEC CDK6). An application that adapts `maintain` or `deliver`, as with a key,
 * a network or a permissions boundary, would otherwise deploy a function that does their work without those changes.
 */
import { isDeepStrictEqual } from 'node:util';
import { CfnResource, Stack } from 'aws-cdk-lib';
import type { CfnRole } from 'aws-cdk-lib/aws-iam';
import { CfnInclude } from 'aws-cdk-lib/cloudformation-include';
import type { Construct } from 'constructs';
import { suppressionsOf } from './nag-suppressions.ts';

const CALLERS = ['Maintain', 'Deliver'];
const PARTS = ['LambdaFunction', 'Role', 'LogGroup'];

/** Records lookups, because a grant to a role changes another resource, which may be in another stack. */
export class WatchedInclude extends CfnInclude {
  readonly lookedUp = new Set<string>();
  /** The resources of `assist` whose name or attributes were read, as by an application that found them through `node`. */
  readonly referenced = new Set<string>();

  /** Call once the construct has made its own changes. */
  startWatching(): void {
    this.lookedUp.clear();
    for (const resource of assistResources(this)) {
      const attributes = Object.keys(resource).filter((key) => /^attr[A-Z]/.test(key));
      for (const key of ['ref', 'getAtt', ...attributes])
        onRead(resource, key, () => this.referenced.add(resource.node.id));
    }
  }

  override getResource(id: string): CfnResource {
    this.lookedUp.add(id);
    return super.getResource(id);
  }
}

function onRead(target: object, key: string, notify: () => void): void {
  const value: unknown = Reflect.get(target, key);
  const get = (): unknown => {
    notify();
    return value;
  };
  Object.defineProperty(target, key, { get, configurable: true });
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

function assistResources({ node }: CfnInclude): readonly Construct[] {
  return node.children.filter((one) => isOfAssist(one.node.id));
}

/** The ids of the resources that the template would lack, with those that they need in turn. */
function neededByApplication(resources: WatchedInclude, dependent: Construct): ReadonlySet<string> {
  const own = new Set([...resources.node.findAll(), ...dependent.node.findAll()]);
  const dependencies = resources.node.root.node
    .findAll()
    .filter((one) => !own.has(one))
    .flatMap((one) => [
      ...one.node.dependencies,
      ...(CfnResource.isCfnResource(one) ? one.obtainDependencies() : []),
    ]);
  const awaited = assistResources(resources).filter((one) => dependencies.includes(one));
  const needed = new Set([...resources.referenced, ...awaited.map(({ node }) => node.id)]);
  if (needed.has('AssistLambdaFunction')) needed.add('AssistRole');
  if ([...needed].some((id) => id !== 'AssistRole')) needed.add('AssistLogGroup');
  return needed;
}

/** Leaves the resources that the application refers to, unused. `dependent` waits for every function of the stage. */
export function removeAssist(resources: WatchedInclude, dependent: Construct): void {
  const { node } = resources;
  const needed = neededByApplication(resources, dependent);
  for (const child of assistResources(resources).filter((one) => !needed.has(one.node.id))) {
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
