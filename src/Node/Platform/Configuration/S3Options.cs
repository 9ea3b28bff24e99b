using System.Text.RegularExpressions;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>How to reach a server of S3. The node and the offline commands have the same options for it.</summary>
/// <param name="Endpoint">The server; null for Amazon's.</param>
/// <param name="Region">The region that requests are signed for.</param>
/// <param name="Credentials">The path of the credentials file, or the word <c>ambient</c>.</param>
public sealed partial record S3Options(Uri? Endpoint, string Region, string Credentials)
{
    public const string DefaultRegion = "us-east-1";

    /// <summary>Whether the AWS SDK searches the environment for credentials, instead of reading a file.</summary>
    public bool IsAmbient => Credentials == "ambient";

    /// <summary>Whether the bucket's name goes into the endpoint's host, and not into its path.</summary>
    public bool IsBucketInHost { get; init; }

    /// <summary>The encryption that uploads ask for: <c>AES256</c> or <c>aws:kms</c>; null for none.</summary>
    public string? Encryption { get; init; }

    /// <summary>The key for <c>aws:kms</c>; null for the bucket's.</summary>
    public string? EncryptionKey { get; init; }

    /// <summary>Reads and validates the options.</summary>
    /// <param name="valueOf">Returns an option's text by its name without dashes; null if it is not specified.</param>
    /// <param name="isInsecure">Whether plain HTTP may leave this machine.</param>
    /// <param name="addError">Gets the name of an invalid option, and what is wrong with it.</param>
    public static S3Options Read(Func<string, string?> valueOf, bool isInsecure, Action<string, string> addError)
    {
        Uri? endpoint = null;
        if (valueOf("s3-endpoint") is { } text)
        {
            // The message does not repeat the text, which may have a password.
            if (
                !UrlText.TryParse(text, out endpoint)
                || endpoint is not { Scheme: "http" or "https", UserInfo: "", Query: "", Fragment: "" }
            )
            {
                addError("s3-endpoint", "is not a URL such as https://s3.example.com, without a user or a query");
            }
            else if (endpoint is { Scheme: "http", IsLoopback: false } && !isInsecure)
            {
                addError("s3-endpoint", $"{text} would send all rows unencrypted: use https, or add --insecure");
            }
        }

        var region = valueOf("s3-region") ?? DefaultRegion;
        if (!RegionPattern().IsMatch(region))
        {
            addError("s3-region", $"'{region}' is not the name of a region, such as {DefaultRegion}");
        }

        var credentials = valueOf("s3-credentials") ?? "";
        if (string.IsNullOrWhiteSpace(credentials))
        {
            addError("s3-credentials", "is missing: a bucket needs a credentials file, or the word ambient");
        }
        else if (credentials.Contains('\n', StringComparison.Ordinal) || SecretPattern().IsMatch(credentials))
        {
            // The secret was given instead of its path. Reject it now, because an error about a missing file would
            // print it.
            addError("s3-credentials", "takes the path of a credentials file, not its content");
        }

        var addressing = valueOf("s3-addressing");
        if (addressing is not (null or "path" or "host"))
        {
            addError("s3-addressing", $"'{addressing}' is neither path nor host");
        }
        else if (addressing == "host" && endpoint is { HostNameType: not UriHostNameType.Dns })
        {
            addError("s3-addressing", "host needs an --s3-endpoint with a DNS name");
        }

        var encryption = EncryptionPattern().Match(valueOf("s3-encryption") ?? "");
        if (!encryption.Success)
        {
            addError("s3-encryption", "is not AES256, aws:kms or aws:kms:KEY");
        }

        return new S3Options(endpoint, region, credentials)
        {
            IsBucketInHost = addressing == "host",
            Encryption = encryption.Groups["method"] is { Success: true } method ? method.Value : null,
            EncryptionKey = encryption.Groups["key"] is { Success: true } key ? key.Value : null,
        };
    }

    [GeneratedRegex(@"^[A-Za-z0-9_-]{1,64}\z")]
    private static partial Regex RegionPattern();

    [GeneratedRegex(@"^((?<method>AES256)|(?<method>aws:kms)(:(?<key>[!-~]+))?)?\z")]
    private static partial Regex EncryptionPattern();

    // Matches a line of a credentials file, such as "aws_secret_access_key = ...".
    [GeneratedRegex(@"aws_\w+\s*=", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SecretPattern();
}

/// <summary>A place in a bucket: <c>s3://BUCKET/KEY</c>.</summary>
/// <param name="Key">An object's key or a prefix, without a slash at either end; empty for the whole bucket.</param>
public sealed partial record S3Url(string Bucket, string Key)
{
    public const string Form = "s3://BUCKET/PREFIX, of letters, digits, '-', '_', '.' and '='";

    /// <summary>The start of the keys below it. The slash keeps <c>prod</c> apart from <c>prod2</c>.</summary>
    public string KeyPrefix => Key.Length == 0 ? "" : Key + "/";

    /// <summary>Parses a URL, with or without a last slash; null if it is invalid.</summary>
    public static S3Url? Parse(string text) =>
        Pattern().Match(text) is { Success: true, Groups: var parts }
            ? new S3Url(parts["bucket"].Value, parts["key"].Value.TrimStart('/'))
            : null;

    public override string ToString() => $"s3://{Bucket}/{Key}".TrimEnd('/');

    // HTTP libraries remove the segments "." and ".." from a path, so a prefix may not have them.
    [GeneratedRegex(@"^s3://(?<bucket>[A-Za-z0-9][A-Za-z0-9._-]*)(?<key>(/(?!\.\.?(/|\z))[A-Za-z0-9._=-]+)*)/?\z")]
    private static partial Regex Pattern();
}
