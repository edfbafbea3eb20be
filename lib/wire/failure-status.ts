/** The status with which a URL target can send its list of failed messages (SPEC PU62). */
export const FAILURE_STATUS = 422;

/** A call has this header, with that status as its value, if its sender reads the list from such a response. */
export const FAILURE_STATUS_HEADER = 'varve-failure-status';
