/** S3's REST protocol in front of one in-memory bucket. Varve's object names need no escaping in XML. */
import { createTextOrderedMap } from '../../simulation/text-order.ts';
import type { Call, Reply } from './stand-ins.ts';

const PAGE_NAMES = 1_000;
const HEADERS = { etag: `"${'e'.repeat(32)}"`, 'x-amz-version-id': 'v'.repeat(32) };

export class S3Protocol {
  readonly objects = createTextOrderedMap<Uint8Array>();

  apply({ request: { method, url = '', headers }, body }: Call): Reply {
    const [path, query] = url.split('?');
    const name = path.slice('/bucket/'.length);
    if (method === 'POST') return this.#delete(String(body));
    if (name === '') return this.#list(new URLSearchParams(query));
    if (method !== 'PUT') return this.#get(name, headers.range);
    this.objects.set(name, body);
    return { headers: HEADERS };
  }

  #get(name: string, range = ''): Reply {
    const stored = this.objects.get(name);
    if (stored === undefined) return { status: 404, body: '<Error><Code>NoSuchKey</Code></Error>' };
    const [, start, last] = /(\d+)-(\d+)/.exec(range) ?? [];
    if (start === undefined) return { headers: HEADERS, body: stored };
    return {
      status: 206,
      headers: HEADERS,
      body: stored.subarray(Number(start), Number(last) + 1),
    };
  }

  #delete(xml: string): Reply {
    for (const [, name] of xml.matchAll(/<Key>(.*?)</g)) this.objects.delete(name);
    return { body: '<DeleteResult></DeleteResult>' };
  }

  #list(query: URLSearchParams): Reply {
    const prefix = query.get('prefix') ?? '';
    const after = query.get('start-after') ?? '';
    const found = Iterator.from(this.objects.range(prefix, `${prefix}~`, false))
      .filter(([name]) => name > after)
      .take(PAGE_NAMES + 1)
      .map(
        ([name, { length }]) =>
          `<Contents><Key>${name}</Key><ETag>${HEADERS.etag}</ETag><Size>${length}</Size></Contents>`,
      )
      .toArray();
    const truncated = `<IsTruncated>${found.length > PAGE_NAMES}</IsTruncated>`;
    return {
      body: `<ListBucketResult>${truncated}${found.slice(0, PAGE_NAMES).join('')}</ListBucketResult>`,
    };
  }
}
