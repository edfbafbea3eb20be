module example.com/signed-publish

go 1.27

require github.com/aws/aws-sdk-go-v2 v1.52.1

require github.com/aws/smithy-go v1.35.0 // indirect
