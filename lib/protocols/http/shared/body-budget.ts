/**
 * Limits the memory held by large request bodies: 64 concurrent 4 MiB publishes would take 256 MiB. Small bodies
 * are exempt, so slow uploads never delay them.
 */

/** About the largest batch of small messages that clients send by default. */
export const FREE_BYTES_MAX = 64 * 1024;
const BUDGET_BYTES = 32 * 1024 * 1024;

export interface BodyBudget {
  /** Waits for capacity and returns an idempotent release function. */
  acquire(bytes: number): Promise<() => void>;
  heldBytes(): number;
  /** A view limited to one client's share, so that its slow uploads cannot block others (SPEC A10). */
  forClient(client: string): BodyBudget;
}

/** Leaves space for two bodies of the maximum size. */
const CLIENT_SHARE = 0.75;

type Semaphore = Omit<BodyBudget, 'forClient'>;

export function createBodyBudget(budgetBytes = BUDGET_BYTES): BodyBudget {
  const total = createSemaphore(budgetBytes);
  const shares = new Map<string, Semaphore>();
  const forClient = (client: string): BodyBudget => ({
    forClient,
    heldBytes: total.heldBytes,
    async acquire(bytes) {
      if (bytes <= FREE_BYTES_MAX) return () => undefined;
      const share = shares.get(client) ?? createSemaphore(budgetBytes * CLIENT_SHARE);
      shares.set(client, share);
      const releaseShare = await share.acquire(bytes);
      const releaseTotal = await total.acquire(bytes);
      return () => {
        releaseTotal();
        releaseShare();
        if (shares.get(client)?.heldBytes() === 0) shares.delete(client);
      };
    },
  });
  return { ...total, forClient };
}

function createSemaphore(budgetBytes: number): Semaphore {
  let free = budgetBytes;
  const waiting: { readonly bytes: number; grant(): void }[] = [];

  function grantNext(): void {
    for (let next = waiting[0]; next !== undefined && next.bytes <= free; next = waiting[0]) {
      waiting.shift();
      free -= next.bytes;
      next.grant();
    }
  }

  return {
    heldBytes: () => budgetBytes - free,
    async acquire(bytes) {
      if (bytes <= FREE_BYTES_MAX) return () => undefined;

      const held = Math.min(bytes, budgetBytes);
      await new Promise<void>((grant) => {
        waiting.push({ bytes: held, grant });
        grantNext();
      });
      let isHeld = true;
      return () => {
        if (isHeld) free += held;
        isHeld = false;
        grantNext();
      };
    },
  };
}
