/** The source that a request's offsets belong to. It is a header, because older builds refuse an unknown parameter. */
import { parseSourceId, type Source } from '../../../core/log/source-id.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import type { RequestHeader } from '../openapi/operation.ts';
import type { RouteRequest } from '../shared/request.ts';

export const SOURCE_HEADER: RequestHeader = {
  name: 'Varve-Source-Id',
  description:
    'The `source_id` that came with a plain offset in this request. A cursor includes it. If the stream was restored since, an offset past the restore point is taken back to it, with the warning `stream_restored`.',
  example: '0123456789abcdef0123456789abcdef',
};

export function requestSource({ raw }: RouteRequest): Source | undefined {
  const text = raw.headers.get('varve-source-id')?.trim();
  if (!text) return undefined;
  const source = parseSourceId(text);
  if (source !== undefined) return source;
  throw invalid(
    SOURCE_HEADER.name,
    `${SOURCE_HEADER.name} must be the source id of a page or message, unchanged`,
  );
}
