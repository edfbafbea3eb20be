# Authentication of the Function URL. The stage setting `url_authorizer` selects a branch.
aws_iam:
  url:
    authorizer: aws_iam
    invokeMode: ${self:custom.settings.invoke_mode}
  environment: {}

# Lambda lets every request through, and the function verifies its token.
jwt:
  url:
    invokeMode: ${self:custom.settings.invoke_mode}
  environment:
    # No fallback: without these two, packaging fails.
    VARVE_JWT_ISSUER: ${param:jwt_issuer, self:custom.stages.${sls:stage}.jwt_issuer}
    VARVE_JWT_AUDIENCE: ${param:jwt_audience, self:custom.stages.${sls:stage}.jwt_audience}
    # Never empty, so the function fails to start rather than run unprotected if they are blank.
    VARVE_JWT_REQUIRED: 'true'
    VARVE_JWKS_URL: ${param:jwks_url, self:custom.stages.${sls:stage}.jwks_url, ''}
    VARVE_JWKS: ${param:jwks, self:custom.stages.${sls:stage}.jwks, ''}
    VARVE_JWT_AUDIENCE_CLAIM: ${param:jwt_audience_claim, self:custom.stages.${sls:stage}.jwt_audience_claim, ''}
    VARVE_JWT_ALGORITHMS: ${param:jwt_algorithms, self:custom.stages.${sls:stage}.jwt_algorithms, ''}
    VARVE_JWT_CLOCK_TOLERANCE: ${param:jwt_clock_tolerance, self:custom.stages.${sls:stage}.jwt_clock_tolerance, ''}
    VARVE_RESOURCE_SERVER_ID: ${param:resource_server_id, self:custom.stages.${sls:stage}.resource_server_id, ''}
    VARVE_SCOPE_PREFIX: ${param:scope_prefix, self:custom.stages.${sls:stage}.scope_prefix, ''}
    VARVE_NO_SCOPE_PREFIX: ${param:no_scope_prefix, self:custom.stages.${sls:stage}.no_scope_prefix, ''}
    VARVE_ADDITIONAL_SCOPES_KEYS: ${param:additional_scopes_keys, self:custom.stages.${sls:stage}.additional_scopes_keys, ''}
    # The function answers preflights itself, so the URL has no `cors` of its own.
    VARVE_CORS_ORIGINS: ${param:cors_origins, self:custom.stages.${sls:stage}.cors_origins, ''}
    VARVE_VHOST: ${param:vhost, self:custom.stages.${sls:stage}.vhost, ''}
