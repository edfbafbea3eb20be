Conditions:
  KeepsRemoved: !Not [!Equals ['days-${self:custom.settings.undelete_days}', 'days-0']]
  TlsOnly: !Equals ['tls-${self:custom.settings.tls_only}', 'tls-true']

Resources:
  Bucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: ${self:custom.deletion_policies.${self:custom.settings.deletion_policy}}
    UpdateReplacePolicy: ${self:custom.settings.deletion_policy}
    Properties:
      BucketName: !Sub 'varve-${sls:stage}-${AWS::AccountId}-${AWS::Region}'
      BucketEncryption:
        ServerSideEncryptionConfiguration:
          - ServerSideEncryptionByDefault: { SSEAlgorithm: AES256 }
      PublicAccessBlockConfiguration:
        BlockPublicAcls: true
        BlockPublicPolicy: true
        IgnorePublicAcls: true
        RestrictPublicBuckets: true
      OwnershipControls:
        Rules:
          - ObjectOwnership: BucketOwnerEnforced
      # Objects are never overwritten, so noncurrent versions are deleted objects. A restore needs them.
      VersioningConfiguration:
        Status: !If [KeepsRemoved, Enabled, Suspended]
      # Never add a rule that expires current objects: only the table records which are in use.
      LifecycleConfiguration:
        Rules:
          - Id: incomplete-uploads
            Status: Enabled
            AbortIncompleteMultipartUpload: { DaysAfterInitiation: 1 }
          # Suspended versioning keeps earlier versions, and still adds delete markers. S3's minimum is one day.
          - Id: removed-objects
            Status: Enabled
            ExpiredObjectDeleteMarker: true
            NoncurrentVersionExpiration:
              NoncurrentDays: !If [KeepsRemoved, '${self:custom.settings.undelete_days}', 1]

  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Condition: TlsOnly
    Properties:
      Bucket: !Ref Bucket
      PolicyDocument:
        Version: '2012-10-17'
        Statement:
          - Sid: TlsOnly
            Effect: Deny
            Principal: '*'
            Action: s3:*
            Resource: [!GetAtt Bucket.Arn, !Sub '${Bucket.Arn}/*']
            Condition:
              Bool: { aws:SecureTransport: 'false' }

Outputs:
  BucketName: { Value: !Ref Bucket }
