/** Finds grants that would deploy and then end in 403, because they cross an account or a region (SPEC CDK5). */
import { Stack, Token, TokenComparison } from 'aws-cdk-lib';
import type { IRole } from 'aws-cdk-lib/aws-iam';
import { CfnPermission } from 'aws-cdk-lib/aws-lambda';

const differ = (one: string, other: string): boolean =>
  Token.compareStrings(one, other) === TokenComparison.DIFFERENT;

/**
 * `home` is a stack in the stage's account and region. This throws at once, because at synthesis CDK would first
 * report the reference to the URL, without the cause.
 */
export function requireSameEnvironment(home: Stack, role: IRole): void {
  for (const part of ['account', 'region'] as const) {
    const stored = Stack.of(role)[part];
    if (differ(stored, home[part]))
      throw new Error(
        `cannot grant scopes to ${role.node.path}: its stack would store them in the ${part} ${stored}, but the stage reads them in ${home[part]}; grant them to a role of a stack there, and let the caller assume that role`,
      );
  }
}

/** For an imported role. Call it at synthesis, when the application has added its own permissions. */
export function scopeErrors(home: Stack, role: IRole): string[] {
  const { account } = role.env;
  const problem = differ(account, home.account) && accountProblem(home, account);
  return problem ? [`cannot grant scopes to ${role.node.path}: ${problem}`] : [];
}

/** Also for a stack without an explicit account, where the caller's may turn out to be the same. */
export function accountProblem(home: Stack, account: string): string | undefined {
  if (Token.isUnresolved(account) || account === home.account || hasUrlPermission(home, account))
    return undefined;
  const stageAccount = Token.isUnresolved(home.account)
    ? 'may be in another'
    : `is in ${home.account}`;
  return `the caller is in the account ${account}, and the stage ${stageAccount}. Lambda responds to another account with 403 unless the function's own policy allows it; let the caller assume a role in the stage's account, or see "Other accounts" in docs/access.md`;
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
