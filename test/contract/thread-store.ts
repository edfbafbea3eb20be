/**
 * The contract on a folder with a writer thread. Starting a thread per test is slow, and the thread runs the same code
 * as the inline writer, so CI only compares it with the reference. The parts are separate files because a Vitest
 * worker that starts hundreds of threads occasionally crashes.
 */
import { type ContractOptions, describeStoreContract } from './store-contract.ts';
import { openFolderUnderTest } from './store-under-test.ts';

export function describeThreadContract(parts: ContractOptions['parts']): void {
  describeStoreContract('a folder, written by a thread', () => openFolderUnderTest('worker'), {
    parts,
  });
}
