/** The operator's limits on push targets: which functions (SPEC PU3) and which addresses (SPEC PU4) may be called. */

import { BlockList, isIP } from 'node:net';
import { quote } from '../../../core/quote.ts';

/** The groups are the partition, the region, the account, and the name with its alias. */
const FUNCTION_PATTERN =
  /^arn:(aws[a-z-]*):lambda:([a-z0-9*-]+):([0-9]{12}|\*):function:([\w*$:-]+)$/;
const FUNCTION_NAME =
  /^(?:arn:aws[a-z-]*:lambda:([a-z0-9-]+):([0-9]{12}):function:)?([\w-]{1,64})(:[\w$-]{1,128})?$/;
/**
 * Matches every stage, because a function that invokes another stage's runner can also form a loop. `assist` rejects a
 * push event, and a user's target may already have such a name.
 */
const OWN_FUNCTION = /^varve-.+-(?:api|deliver|gateway|maintain|push|scoped)$/;

const HOST_PATTERN = /^(\*\.)?[\w-]+(\.[\w-]+)*$/;

/** `pattern` is for CloudFormation, which can check an entry only by its text. */
export const PUSH_LIST_FORMS = {
  functions: {
    isValid: (text: string) => FUNCTION_PATTERN.test(text),
    pattern: FUNCTION_PATTERN.source.slice(1, -1),
    expected: 'function ARNs, such as arn:aws:lambda:eu-west-1:123456789012:function:shop-*',
  },
  allow: {
    isValid: (text: string) => parseRange(text) !== undefined,
    pattern:
      '([0-9.]+(/([12]?[0-9]|3[0-2]))?|[0-9a-fA-F.]*:[0-9a-fA-F.:]*(/(1[01][0-9]|12[0-8]|[0-9]{1,2}))?)',
    expected: 'CIDR ranges, such as 10.0.0.0/8',
  },
  hosts: {
    isValid: (text: string) => HOST_PATTERN.test(text),
    pattern: HOST_PATTERN.source.slice(1, -1),
    expected: 'host names in ASCII, such as shop.example or *.shop.example',
  },
};

export type PushSetting = keyof typeof PUSH_LIST_FORMS;

/** `name` is what the operator calls the setting. */
export function parseList(
  setting: PushSetting,
  text: string,
  name: string,
):
  | { readonly kind: 'ok'; readonly entries: string[] }
  | { readonly kind: 'reject'; readonly reason: string } {
  const entries = text.split(/[,\s]+/).filter(Boolean);
  const { isValid, expected } = PUSH_LIST_FORMS[setting];
  const wrong = entries.find((entry) => !isValid(entry));
  if (wrong === undefined) return { kind: 'ok', entries };
  return { kind: 'reject', reason: `${name} must list ${expected}, not ${quote(wrong)}` };
}

export type FunctionCheck =
  /** `name` is what to invoke. */
  | { readonly kind: 'ok'; readonly name: string }
  | { readonly kind: 'reject'; readonly reason: string }
  | { readonly kind: 'unlisted' };

/**
 * Matches as IAM does, so an alias needs a pattern that covers it. A name without an account gets that of the first
 * matching pattern, and therefore never reaches a function that the list does not cover.
 */
export function checkFunction(
  written: string,
  { functions, region }: { readonly functions: readonly string[]; readonly region: string },
): FunctionCheck {
  const [, itsRegion = region, account, name, alias = ''] = FUNCTION_NAME.exec(written) ?? [];
  if (name === undefined) return reject('must be a function name or ARN, with an optional alias');
  if (OWN_FUNCTION.test(name)) return reject(`cannot be ${name}, a name of Varve's own functions`);
  if (functions.length > 0 && itsRegion !== region) {
    return reject(`must be in the region ${region}, not ${itsRegion}`);
  }
  const isArn = account !== undefined;
  for (const pattern of functions) {
    const arn = arnIn(pattern, { region, account, name: name + alias });
    if (arn !== undefined && (!isArn || arn === written)) return { kind: 'ok', name: arn };
  }
  return { kind: 'unlisted' };
}

/** The function's ARN under a matching pattern, or only its name if neither has an account. */
function arnIn(
  pattern: string,
  { region, account, name }: { region: string; account: string | undefined; name: string },
): string | undefined {
  const [, partition, regions = '', accounts, names = ''] = FUNCTION_PATTERN.exec(pattern) ?? [];
  if (!matches(regions, region) || !matches(names, name)) return undefined;
  const owner = accounts === '*' ? account : accounts;
  return owner === undefined ? name : `arn:${partition}:lambda:${region}:${owner}:function:${name}`;
}

function reject(reason: string): FunctionCheck {
  return { kind: 'reject', reason: `function ${reason}` };
}

/** `*` stands for any characters. */
export function matches(pattern: string, text: string): boolean {
  const parts = pattern.split(/\*+/).map((part) => part.replace(/\W/g, '\\$&'));
  return new RegExp(`^${parts.join('.*')}$`).test(text);
}

export type AddressKind =
  /** Needs https. */
  | 'public'
  /** In a range that the operator has allowed. */
  | 'listed'
  /** The operator could allow it. */
  | 'private'
  | 'forbidden';

export const LOOPBACK_RANGES = ['127.0.0.0/8', '::1/128'];

/** Unspecified, link-local and multicast addresses, and the metadata services of clouds outside those. */
const isForbidden = inRanges(
  `0.0.0.0/8 169.254.0.0/16 224.0.0.0/3 100.100.100.200/32 168.63.129.16/32 192.0.0.192/32
  ::/128 fe80::/10 ff00::/8 fd00:ec2::/32 fd00:c1::/32 fd20:ce::254/128`.split(/\s+/),
);
/** Private, shared, loopback, documentation, benchmarking and protocol ranges, including Teredo. */
const isSpecial = inRanges(
  `10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16
  198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 2001::/23 2001:db8::/32 3fff::/20`.split(/\s+/),
);
const isGlobal = inRanges(['0.0.0.0/0', '2000::/3', '64:ff9b::/96']);
const isMapped = inRanges(['::ffff:0:0/96']);
/** IPv4-compatible, SIIT and NAT64 addresses end in an IPv4 address. */
const endsInIpv4 = inRanges(['::/96', '::ffff:0:0:0/96', '64:ff9b::/96', '64:ff9b:1::/48']);
const is6to4 = inRanges(['2002::/16']);

export function createAddressCheck(allow: readonly string[]): (address: string) => AddressKind {
  const isListed = inRanges(allow);
  return function kindOf(address): AddressKind {
    if (isIP(address) === 0 || address.includes('%')) return 'forbidden';
    if (isMapped(address)) return kindOf(ipv4At(address, 6));
    const inner = translatedIpv4(address);
    if (isForbidden(address) || (inner !== undefined && isForbidden(inner))) return 'forbidden';
    if (isListed(address)) return 'listed';
    return isGlobal(address) && !isSpecial(inner ?? address) ? 'public' : 'private';
  };
}

function translatedIpv4(address: string): string | undefined {
  if (is6to4(address)) return ipv4At(address, 1);
  return endsInIpv4(address) && canonical(address) !== '::1' ? ipv4At(address, 6) : undefined;
}

/** The IPv4 address in two of the eight groups of an IPv6 address. */
function ipv4At(address: string, group: number): string {
  const [head = [], tail = []] = canonical(address)
    .split('::')
    .map((half) => half.split(':').filter(Boolean));
  const groups = [...head, ...Array(8 - head.length - tail.length).fill('0'), ...tail];
  const pair = groups.slice(group, group + 2).map((digits) => Number.parseInt(digits, 16));
  return pair.flatMap((bits) => [bits >> 8, bits & 0xff]).join('.');
}

/** Only hexadecimal groups, whatever the spelling. */
function canonical(ipv6: string): string {
  return new URL(`http://[${ipv6}]`).hostname.slice(1, -1);
}

/** Parses a CIDR range, or a single address. */
function parseRange(range: string) {
  const [, network = '', length] = /^([0-9a-f.:]+)(?:\/([0-9]{1,3}))?$/i.exec(range) ?? [];
  const bits = isIP(network) === 4 ? 32 : 128;
  const prefix = Number(length ?? bits);
  return isIP(network) === 0 || prefix > bits ? undefined : { network, prefix };
}

const familyOf = (address: string) => (address.includes(':') ? 'ipv6' : 'ipv4');

/** Builds its lists on first use, which saves every cold start 10 ms. */
function inRanges(ranges: readonly string[]): (address: string) => boolean {
  let lists: ReturnType<typeof listsOf> | undefined;
  return (address) => {
    lists ??= listsOf(ranges);
    return lists[familyOf(address)].check(address, familyOf(address));
  };
}

/** One list per family, because a `BlockList` also matches IPv4 addresses against IPv6 ranges. */
function listsOf(ranges: readonly string[]) {
  const lists = { ipv4: new BlockList(), ipv6: new BlockList() };
  for (const { network, prefix } of ranges.flatMap((range) => parseRange(range) ?? [])) {
    lists[familyOf(network)].addSubnet(network, prefix, familyOf(network));
  }
  return lists;
}
