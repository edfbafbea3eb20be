/**
 * Converts between the SDK's types and the subset that Varve uses. Asserts the AWS limits that emulators do not
 * enforce, so that tests catch violations.
 */
import type { AttributeValue, DynamoDBClient } from '@aws-sdk/client-dynamodb';
import { assert } from '../../../core/assert.ts';
import { corruptError } from '../../../ports/store-error.ts';
import type { Attribute, Expression, Item, ItemKey, PutRequest } from '../shared/table.ts';
import type { AwsCalls } from './aws-call.ts';
import type { AwsMetrics } from './aws-metrics.ts';

export interface DynamoOptions {
  readonly client: () => DynamoDBClient;
  readonly table: string;
  readonly calls: AwsCalls;
  readonly metrics: AwsMetrics;
}

const EXPRESSION_BYTES_MAX = 4_096;
const OPERATORS_MAX = 300;
/** AWS counts comparisons, logical and arithmetic operators, and function calls. */
const OPERATOR = /<>|<=|>=|[=<>+-]|\b(?:AND|OR|NOT|BETWEEN|IN)\b|\b\w+\s*\(/g;
const ALIAS = /#\w+/g;

interface ExpressionInput {
  readonly ConditionExpression?: string;
  readonly ExpressionAttributeNames?: Record<string, string>;
  readonly ExpressionAttributeValues?: Record<string, AttributeValue>;
}

/** Omits empty name and value maps, which DynamoDB rejects. */
export function expressionInput(expression: Expression, update = ''): ExpressionInput {
  const { condition, names = {}, values = {} } = expression;
  assertWithinLimits(update);
  assertWithinLimits(condition ?? '');
  const aliases = `${update} ${condition ?? ''}`.match(ALIAS) ?? [];
  const attributes = aliases.map((alias) => [alias, names[alias] ?? alias.slice(1)]);
  return {
    ...(condition === undefined ? {} : { ConditionExpression: condition }),
    ...(aliases.length === 0 ? {} : { ExpressionAttributeNames: Object.fromEntries(attributes) }),
    ...(Object.keys(values).length === 0 ? {} : { ExpressionAttributeValues: encodeItem(values) }),
  };
}

export function keyOf({ item }: PutRequest): ItemKey {
  const [k, s] = [item['k'], item['s']];
  assert(k !== undefined && 'S' in k && s !== undefined && 'S' in s, 'an item without its key');
  return { k: k.S, s: s.S };
}

/** DynamoDB rejects a request that names an item twice. */
export function assertDistinct(keys: readonly ItemKey[], max: number): void {
  const distinct = new Set(keys.map(({ k, s }) => JSON.stringify([k, s])));
  assert(distinct.size === keys.length, 'one item twice in a request');
  assert(keys.length <= max, () => `${keys.length} items in a request, at most ${max}`);
}

function assertWithinLimits(expression: string): void {
  const bytes = Buffer.byteLength(expression);
  assert(bytes <= EXPRESSION_BYTES_MAX, () => `an expression of ${bytes} bytes`);
  const operators = expression.match(OPERATOR)?.length ?? 0;
  assert(operators <= OPERATORS_MAX, () => `an expression of ${operators} operators`);
}

type SdkItem = Record<string, AttributeValue>;

export function encodeKey({ k, s }: ItemKey): SdkItem {
  return { k: { S: k }, s: { S: s } };
}

export function encodeItem(item: Item): SdkItem {
  const encoded: SdkItem = {};
  for (const [name, value] of Object.entries(item)) encoded[name] = encodeAttribute(value);
  return encoded;
}

function encodeAttribute(attribute: Attribute): AttributeValue {
  if ('L' in attribute) return { L: attribute.L.map(encodeAttribute) };
  if ('M' in attribute) return { M: encodeItem(attribute.M) };
  if ('BS' in attribute) {
    assert(attribute.BS.length > 0, 'DynamoDB has no empty sets');
    return { BS: [...attribute.BS] };
  }
  return attribute;
}

export function decodeItem(item: SdkItem): Item {
  const decoded: Record<string, Attribute> = {};
  for (const [name, value] of Object.entries(item)) decoded[name] = decodeAttribute(value, name);
  return decoded;
}

function decodeAttribute(value: AttributeValue, name: string): Attribute {
  if (value.S !== undefined) return { S: value.S };
  if (value.N !== undefined) return { N: value.N };
  if (value.B !== undefined) return { B: value.B };
  if (value.BS !== undefined) return { BS: value.BS };
  if (value.L !== undefined) return { L: value.L.map((element) => decodeAttribute(element, name)) };
  if (value.M !== undefined) return { M: decodeItem(value.M) };
  throw corruptError(`attribute ${name} has an unsupported type`);
}
