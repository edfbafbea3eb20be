/** The words for a loss, which a run, `--verify` and `--accept-loss` share. */
import { quote } from '../../core/quote.ts';
import type { LossDetails } from './history.ts';

export function describeLoss(loss: LossDetails): string {
  const stream = quote(loss.stream);
  if (loss.kind === 'gap')
    return `${stream} has a gap: ${loss.missing} of the offsets ${loss.first} to ${loss.next - 1} were removed before they were archived`;
  if (loss.kind === 'missing') return `${stream} has lost the file ${loss.path}`;
  return `${stream} has vanished, with any messages that were not yet archived; its archive stays`;
}
