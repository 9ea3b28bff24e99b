using System.Net;
using Amazon.S3.Model;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>
/// Tells S3's responses from those of a proxy, which may send status 200 with a page of its own. The SDK takes such a
/// page for a success whose members are all missing: an upload would seem stored, and a list would seem to end.
/// </summary>
internal static class S3Responses
{
    /// <summary>Checks that a response has what S3 requires of it.</summary>
    /// <exception cref="NotS3Exception">It does not.</exception>
    public static void Check(object? response)
    {
        var missing = response switch
        {
            ListObjectsV2Response { IsTruncated: null } => "IsTruncated",
            ListObjectsV2Response { IsTruncated: true, NextContinuationToken: null or "" } => "NextContinuationToken",
            InitiateMultipartUploadResponse { UploadId: null or "" } => "UploadId",
            PutObjectResponse { ETag: null or "" }
            or UploadPartResponse { ETag: null or "" }
            or CompleteMultipartUploadResponse { ETag: null or "" }
            or GetObjectMetadataResponse { ETag: null or "" }
            or GetObjectResponse { ETag: null or "" } => "ETag",
            DeleteObjectResponse { HttpStatusCode: not HttpStatusCode.NoContent } => "status 204",
            _ => null,
        };
        if (missing is not null)
        {
            throw new NotS3Exception($"the response has no {missing}, so it is not from an S3 server");
        }
    }
}

/// <summary>Another server has responded. Unlike an outage, that lasts until an operator acts.</summary>
internal sealed class NotS3Exception(string message) : IOException(message);
