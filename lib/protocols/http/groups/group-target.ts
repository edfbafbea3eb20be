/**
 * A target is a resource that consumer groups can read, such as a stream or a super stream. The factories in
 * `groups.routes.ts` and `claims.routes.ts` turn it into routes. `Reference` identifies one group of the target.
 */

import type { Components } from '../../../services/components.ts';
import type { ErrorCode } from '../../../wire/error-codes.ts';
import type { Schema, Tag } from '../openapi/operation.ts';
import type { Json } from '../schemas/lazy.ts';
import type { PathParams } from '../shared/path-parameters.ts';
export interface Target<Reference, Name extends string> {
  /** The path of one group. */
  readonly path: string;
  readonly tag: Tag;
  readonly errors: readonly ErrorCode[];
  /** `note` is appended to the shared description. */
  readonly operations: Readonly<
    Record<Name, readonly [id: string, summary: string, note?: string]>
  >;
  reference(params: PathParams): Reference;
}

export type Action<Reference, Input, Result> = (
  components: Components,
  reference: Reference,
  input: Input,
) => Promise<Result>;

/** An action whose response shape depends on the target. */
export interface JsonAction<Reference, Input = void> {
  readonly schema: Schema;
  readonly run: Action<Reference, Input, unknown>;
}

/** Checks the action's result against its schema at compile time. */
export function returning<Reference, Input, Make extends Schema>(
  schema: Make,
  run: Action<Reference, Input, NoInfer<Json<Make>>>,
): JsonAction<Reference, Input> {
  return { schema, run };
}

export function operationOf<Name extends string>(
  target: Target<unknown, Name>,
  name: NoInfer<Name>,
  description: string,
) {
  const [id, summary, note] = target.operations[name];
  return {
    id,
    summary,
    tag: target.tag,
    errors: target.errors,
    description: note ? `${description}\n\n${note}` : description,
  };
}

export function subpath({ path }: { readonly path: string }, suffix: string): string {
  return `${path}/${suffix}`;
}
