/** Stands in for a Function URL behind IAM. */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';

const credentials = { accessKeyId: 'test', secretAccessKey: 'secret', sessionToken: 'token' };
/** The environment of a program whose signatures the proxy accepts. */
export const AWS = {
  AWS_ACCESS_KEY_ID: credentials.accessKeyId,
  AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  AWS_SESSION_TOKEN: credentials.sessionToken,
  AWS_REGION: 'eu-west-1',
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** Forwards a request only if the AWS SDK computes the same signature for it. */
export async function verifyingProxy(url: string): Promise<Server> {
  const options = { credentials, region: AWS.AWS_REGION, service: 'lambda', applyChecksum: false };
  const signer = new SignatureV4({ ...options, sha256: Sha256 });
  const proxy = createServer(async (request, response) => {
    const { method, headers } = request;
    const { pathname: path, searchParams } = new URL(request.url, url);
    const body = await buffer(request);
    const names = /SignedHeaders=([^,]+)/.exec(headers.authorization)?.[1].split(';') ?? [];
    const time = `${headers['x-amz-date']}`.replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:');
    const expected = await signer.sign(
      {
        method,
        path,
        body,
        query: Object.fromEntries(searchParams),
        headers: Object.fromEntries(names.map((name) => [name, headers[name]])),
      },
      { signingDate: new Date(time), signableHeaders: new Set(names) },
    );
    if (expected.headers.authorization !== headers.authorization)
      return response.writeHead(403).end();
    const type = { 'content-type': headers['content-type'] };
    const answer = await fetch(url + request.url, {
      method,
      headers: type,
      ...(body.length > 0 && { body }),
    });
    return response.writeHead(answer.status).end(await answer.text());
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  return proxy;
}
