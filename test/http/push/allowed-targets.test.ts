/** Which targets may be called. The resolver and the connector are injected, so only loopback is ever reached. */
import { connect } from 'node:net';
import { describe, expect, test, vi } from 'vitest';
import { checkFunction } from '../../../lib/protocols/http/push/allowed-targets.ts';
import { parsePushConfig } from '../../../lib/server/config/push-config.ts';
import { parseConfig } from '../../../lib/server/config/server-config.ts';
import { callerOf, callOf, endpoint, NEVER } from '../../support/push/calls.ts';

const BLOCKED = { kind: 'unavailable', code: 'address_blocked' };
const words = (text) => text.split(/\s+/);

/** Its connector throws instead of opening a socket. */
async function attempt(url, config = {}, addresses = []) {
  const connector = vi.fn(() => {
    throw new Error('no network');
  });
  const caller = callerOf(
    { allow: [], ...config },
    { resolve: async () => addresses, connect: connector },
  );
  return {
    refusal: await caller.refusal({ kind: 'url', url }),
    result: await caller.call(callOf({ url }, [{ body: '1' }]), NEVER),
    peers: connector.mock.calls.map(([peer]) => peer),
  };
}

const refused = (text) => ({ refusal: expect.stringContaining(text), result: BLOCKED, peers: [] });
const literal = (address) => `https://${address.includes(':') ? `[${address}]` : address}/`;

describe('a URL', () => {
  test.each(
    words(`10.0.0.1 100.64.0.1 127.0.0.2 172.31.255.255 192.168.1.1 198.18.0.1 ::1 fc00::1 fec0::1 2001:db8::1
      2001:0:1::1 ::ffff:10.0.0.1 ::ffff:7f00:1 ::10.0.0.1 64:ff9b::a00:1 64:ff9b:1::1.2.3.4 2002:c0a8:101::1`),
  )('PU4: %s is not public, as a literal or among the addresses of a name', async (address) => {
    expect(await attempt(literal(address))).toEqual(refused('add its range to --push-allow'));
    expect(await attempt('https://a.example', {}, ['1.2.3.4', address])).toEqual(
      refused('not public'),
    );
  });

  test.each(
    words(`169.254.169.254 169.254.170.2 100.100.100.200 168.63.129.16 0.0.0.0 224.0.0.1 255.255.255.255 ::
      fe80::1 ff02::1 fd00:ec2::254 ::ffff:169.254.169.254 64:ff9b::a9fe:a9fe 2002:a9fe:a9fe::1`),
  )('PU4: no range allows %s', async (address) => {
    expect(await attempt(literal(address), { allow: ['0.0.0.0/0', '::/0'] })).toEqual(
      refused('never allowed'),
    );
  });

  test.each([
    ['https://2130706433/', 'not public'],
    ['https://0x7f.1/', 'not public'],
    ['http://a.example/', 'must start with https://'],
    ['ftp://a.example/', 'must start with https://'],
    ['https://me:secret@a.example/', 'use authorization'],
    ['a.example', 'absolute URL'],
  ])('PU4: %s is refused', async (url, reason) => {
    expect(await attempt(url, {}, ['1.2.3.4'])).toEqual(refused(reason));
  });

  test.each(words('1.2.3.4 172.32.0.1 2600::1 ::ffff:1.2.3.4 64:ff9b::102:304 2002:102:304::1'))(
    'PU4: the connection goes to the checked address %s',
    async (address) => {
      expect(await attempt('https://a.example', {}, [address])).toMatchObject({
        refusal: undefined,
        peers: [{ host: 'a.example', port: 443, addresses: [address] }],
      });
    },
  );

  test('PU4: http needs every address in an allowed range of its family', async () => {
    const http = (allow, addresses) => attempt('http://a.example', { allow }, addresses);

    expect((await http(['10.0.0.0/8'], ['10.1.1.1'])).peers).toHaveLength(1);
    expect(await http(['10.0.0.0/8'], ['10.1.1.1', '1.2.3.4'])).toEqual(refused('https://'));
    expect(await http(['::/0'], ['10.1.1.1'])).toEqual(refused('not public'));
  });

  test('PU4: push_hosts restricts host names', async () => {
    const config = { runsOn: 'stage', hosts: ['*.shop.example'] };
    const to = (host) => attempt(`https://${host}/`, config, ['1.2.3.4']);

    expect((await to('Hooks.Shop.example.')).refusal).toBeUndefined();
    for (const host of ['myshop.example', 'a.shop.example.org', '1.2.3.4']) {
      expect(await to(host)).toEqual(refused('the stage setting push_hosts'));
    }
  });

  test('PU4: a name that does not resolve is accepted, and unavailable', async () => {
    expect(await attempt('https://a.example')).toEqual({
      refusal: undefined,
      result: { kind: 'unavailable', code: 'host_not_found' },
      peers: [],
    });
  });

  test('PU4: each new connection resolves the name again', async () => {
    const { port, received } = await endpoint((response) =>
      response.setHeader('connection', 'close').end(),
    );
    const answers = [['127.0.0.1'], ['10.0.0.1']];
    const connector = vi.fn(() => connect(port, '127.0.0.1'));
    const caller = callerOf({}, { resolve: async () => answers.shift(), connect: connector });
    const call = () => caller.call(callOf({ url: 'http://a.example/x?y' }, [{ body: '1' }]), NEVER);

    expect([await call(), await call()]).toEqual([{ kind: 'done', failures: [] }, BLOCKED]);
    expect(connector).toHaveBeenCalledTimes(1);
    expect(received).toMatchObject([{ url: '/x?y', headers: { host: 'a.example' } }]);
  });

  test('PU4: the default connector uses the checked address, without resolving the name', async () => {
    const { port } = await endpoint();
    const caller = callerOf({}, { resolve: async () => ['127.0.0.1'] });
    const call = callOf({ url: `http://a.invalid:${port}` }, [{ body: '1' }]);

    expect((await caller.call(call, NEVER)).kind).toBe('done');
  });
});

describe('a function', () => {
  const arn = (name, place = 'eu-west-1:123456789012') =>
    `arn:aws:lambda:${place}:function:${name}`;
  const functions = [arn('shop-*'), arn('mail', '*:*'), arn('varve-*')];

  test.each([
    ['shop-billing', arn('shop-billing')],
    ['shop-billing:live', arn('shop-billing:live')],
    [arn('shop-billing'), arn('shop-billing')],
    ['mail', 'mail'],
    [arn('mail', 'eu-west-1:999999999999'), arn('mail', 'eu-west-1:999999999999')],
  ])('PU3: %s is invoked as %s', (written, name) => {
    expect(checkFunction(written, { functions, region: 'eu-west-1' })).toEqual({
      kind: 'ok',
      name,
    });
  });

  test.each([
    ['my-shop-billing', `add ${arn('my-shop-billing', 'eu-west-1:*')} to --push-functions`],
    ['mail:live', 'is not allowed'],
    [arn('shop-a', 'eu-west-1:999999999999'), 'is not allowed'],
    [arn('mail', 'us-east-1:123456789012'), 'must be in the region eu-west-1'],
    ['varve-prod-push', "Varve's own functions"],
    [arn('varve-dev-api:1'), "Varve's own functions"],
    ['shop-a/../b', 'must be a function name or ARN'],
  ])('PU3: %s is refused', async (name, reason) => {
    const caller = callerOf({ functions, region: 'eu-west-1' });

    expect(await caller.refusal({ kind: 'function', name })).toContain(reason);
  });
});

describe('the settings', () => {
  const parse = (flags, environment = {}) =>
    parsePushConfig({ flags, environment }, { runsOn: 'server' });

  test('are lists, and a flag overrides its variable', () => {
    const environment = { VARVE_PUSH_ALLOW: '::1', VARVE_PUSH_HOSTS: 'A.example, *.b.example' };

    expect(
      parse({ 'push-allow': ['10.0.0.0/8,fc00::/7', '192.168.0.1'] }, environment).config,
    ).toEqual({
      runsOn: 'server',
      functions: [],
      allow: ['10.0.0.0/8', 'fc00::/7', '192.168.0.1'],
      hosts: ['a.example', '*.b.example'],
    });
  });

  test.each([
    ['push-functions', 'billing', 'must list function ARNs'],
    ['push-functions', 'arn:aws:lambda:*:*:function:a', 'needs AWS_REGION'],
    ['push-allow', '10.0.0.0/33', 'must list CIDR ranges'],
    ['push-hosts', 'https://a.example', 'must list host names'],
  ])('reject --%s %s', (flag, value, reason) => {
    expect(parse({ [flag]: [value] }).reason).toContain(`--${flag} ${reason}`);
  });

  test('PU4: a server with authentication does not allow loopback', () => {
    expect(parseConfig({ flags: { users: 'users' }, environment: {} }).config.push.allow).toEqual(
      [],
    );
  });
});
