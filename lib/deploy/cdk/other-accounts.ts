/**
 * Explains grants that cross an account or a region (SPEC CDK5). Most get only a note, because synthesis cannot see
 * a permission or a parameter that was added by hand.
 */
import { Lazy, Stack, Token, TokenComparison } from 'aws-cdk-lib';
import { CfnPermission } from 'aws-cdk-lib/aws-lambda';
import type { IConstruct } from 'constructs';

const ADVICE = 'see "Other accounts" in docs/reference/permissions.md';

/** `home` is a stack in the stage's account and region. */
function environmentMismatch(home: Stack, caller: IConstruct): string | undefined {
  for (const part of ['account', 'region'] as const) {
    const own = Stack.of(caller)[part];
    if (Token.compareStrings(own, home[part]) === TokenComparison.DIFFERENT)
      return `the stack of ${caller.node.path} is in the ${part} ${own}, but the stage is in ${home[part]}`;
  }
  return undefined;
}

export function parameterProblem(home: Stack, role: IConstruct): string | undefined {
  const mismatch = environmentMismatch(home, role);
  return (
    mismatch &&
    `${mismatch}. The role gets 403 until its scopes are also in a parameter of the stage's account and region; ${ADVICE}`
  );
}

/** An import cannot cross an account or a region. That fails at synthesis, unless the application replaces the value. */
export function importedUrl(home: Stack, client: IConstruct, url: string): string {
  const mismatch = environmentMismatch(home, client);
  if (mismatch === undefined) return url;
  return Lazy.string({
    produce() {
      throw new Error(`${mismatch}, so CloudFormation cannot import the stage's URL; ${ADVICE}`);
    },
  });
}

/** Also for a stack without an explicit account, where the caller's may turn out to be the same. */
export function accountProblem(home: Stack, account: string): string | undefined {
  if (Token.isUnresolved(account) || account === home.account || hasUrlPermission(home, account))
    return undefined;
  const stageAccount = Token.isUnresolved(home.account)
    ? 'may be in another'
    : `is in ${home.account}`;
  return `the caller is in the account ${account}, and the stage ${stageAccount}. Lambda responds to another account with 403 unless the function's own policy allows it; let the caller assume a role in the stage's account, or ${ADVICE}`;
}

/** Whether the application may have opened a Function URL to that account itself. */
function hasUrlPermission(home: Stack, account: string): boolean {
  return home.node.root.node
    .findAll()
    .some(
      (node) =>
        node instanceof CfnPermission &&
        node.action === 'lambda:InvokeFunctionUrl' &&
        node.functionUrlAuthType !== 'NONE' &&
        (node.principal === '*' ||
          node.principal.includes(account) ||
          Token.isUnresolved(node.principal)),
    );
}
