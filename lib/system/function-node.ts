/** Checks the Node of a function. Lambda chooses the minor release, so only the major one counts (SPEC DR20). */
import process from 'node:process';

const MAJOR_MIN = 26;

export function requireFunctionNode(version = process.versions.node): void {
  if (Number.parseInt(version, 10) >= MAJOR_MIN) return;
  throw new Error(
    `Varve needs Node ${MAJOR_MIN}, but this function runs on ${version}; use the runtime nodejs${MAJOR_MIN}.x, or on LocalStack map the function's runtime to that image with LAMBDA_RUNTIME_IMAGE_MAPPING`,
  );
}
