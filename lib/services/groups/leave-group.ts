/** Lets a member go: what it has out is for others at once (SPEC S16). */
import type { MemberName } from '../../core/delivery/group.ts';
import { planLeave } from '../../core/delivery/plan-leave.ts';
import { shortHash } from '../../core/delivery/short-hash.ts';
import type { Components } from '../components.ts';
import { type GroupReference, loadView } from './load-group.ts';
import { saveChange } from './save-change.ts';
import { untilSaved } from './settle-claim.ts';

/** False when it is no member. */
export async function leaveGroup(
  components: Components,
  reference: GroupReference,
  member: MemberName,
): Promise<boolean> {
  for (;;) {
    const { kind } = await untilSaved(components, async () => {
      const { loaded, view } = await loadView(components, reference);
      const step = planLeave(view, shortHash(member));
      if (step.kind === 'unknown') return step;
      return (await saveChange(components, loaded, step.change)) && step;
    });
    if (kind !== 'give_back') return kind === 'leave';
  }
}
