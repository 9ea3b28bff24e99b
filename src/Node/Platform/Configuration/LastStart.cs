using System.Text.Json.Serialization;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// The options that protected a data directory when a node last started on it. The next start is checked against them,
/// and the offline tools print them. A path is null if its option was not set, and <see cref="UnknownPath"/> if it was
/// set to a file that is not known.
/// </summary>
public sealed record LastStart
{
    /// <summary>The path of a file that was required, but whose name is not recorded.</summary>
    public const string UnknownPath = "";

    private const JsonIgnoreCondition IfUnset = JsonIgnoreCondition.WhenWritingDefault;

#pragma warning disable CS1591 // Each of these is the option of the same name.
    [JsonIgnore(Condition = IfUnset)]
    public string? TlsCert { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public string? TlsKey { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public string? TlsCa { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public string? TlsName { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public bool TlsOptional { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public string? TlsClientCa { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public bool TlsClientRequired { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public string? AdminTokenFile { get; init; }

    [JsonIgnore(Condition = IfUnset)]
    public string? Listen { get; init; }
#pragma warning restore CS1591

    /// <summary>Whether the profile was <c>production</c>; null if that is not known.</summary>
    [JsonIgnore(Condition = IfUnset)]
    public bool? Production { get; init; }

    /// <summary>Whether an operator has given <c>--insecure</c>, and the node has not been secured since.</summary>
    [JsonIgnore(Condition = IfUnset)]
    public bool Insecure { get; init; }

    /// <summary>How <see cref="HasInsecureOption"/> is stored. Any word means true.</summary>
    [JsonIgnore(Condition = IfUnset)]
    public string? InsecureFrom { get; init; }

    /// <summary>Whether this start had <c>--insecure</c>, needed or not.</summary>
    internal bool HasInsecureOption
    {
        get => InsecureFrom is not null;
        // After a rollback, 0.8.0 must be able to read the word.
        init => InsecureFrom = value ? "CommandLine" : null;
    }

    /// <summary>Where the node saved its scheduled backups; null for nowhere.</summary>
    [JsonIgnore(Condition = IfUnset)]
    public LastArchive? Archive { get; init; }

    internal bool Authenticates => AdminTokenFile is not null || TlsClientRequired;

    /// <summary>
    /// Whether the options are unknown, as for a backup from before 0.8.0, or a directory of that time without its
    /// audit log. Whatever records a start's authentication records its profile too.
    /// </summary>
    internal bool MayHaveHadTokens => Production is null && !Authenticates;

    internal bool RequiresTls => TlsCert is not null && !TlsOptional;

    /// <summary>Whether the node may listen beyond loopback.</summary>
    internal bool AllowsRemote => Insecure || (RequiresTls && Authenticates);

    /// <summary>What a start with these options sets, whatever came before.</summary>
    internal static LastStart Of(NodeOptions options) =>
        new()
        {
            TlsCert = FullPath(options.Tls?.Certificate),
            TlsKey = FullPath(options.Tls?.Key),
            TlsCa = FullPath(options.Tls?.Authorities),
            TlsName = options.Tls?.Name,
            TlsOptional = options.Tls is { IsOptional: true },
            TlsClientCa = FullPath(options.Tls?.ClientAuthorities),
            TlsClientRequired = options.Tls is { IsClientRequired: true },
            // A read replica requires tokens too, but its own file would not serve a voter.
            AdminTokenFile = options.JoinTokenFile is null ? FullPath(options.AdminTokenFile) : UnknownPath,
            Listen = options.Listen?.ToString(),
            Production = options.IsProduction,
            Archive = ArchiveOf(options),
            Insecure = options.Insecure,
            HasInsecureOption = options.Insecure,
        };

    /// <summary>What a node's URL alone shows: whether it has TLS.</summary>
    internal static LastStart At(Uri http) => http.Scheme == Uri.UriSchemeHttps ? new LastStart().WithTls() : new();

    /// <summary>Whether a node that advertises these addresses is meant to be reached from other machines.</summary>
    internal static bool IsRemote(Consensus.Member node) =>
        !Consensus.Addresses.IsLoopback(node.Url.Host) || !Consensus.Addresses.IsLoopback(node.Peer.Host);

    internal LastStart WithTls() =>
        this with
        {
            TlsCert = TlsCert ?? UnknownPath,
            TlsKey = TlsKey ?? UnknownPath,
            TlsCa = TlsCa ?? UnknownPath,
        };

    /// <summary>The record after another start. An earlier <c>--insecure</c> lasts until the node is secured.</summary>
    internal LastStart Then(LastStart next) =>
        next with
        {
            Insecure = (Insecure || next.Insecure) && !(next.RequiresTls && next.Authenticates),
        };

    /// <summary>The options of this start that the next one lacks, although they keep callers out.</summary>
    internal IEnumerable<string> DroppedBy(LastStart next, bool asksForHttp)
    {
        // --tls-optional is the documented step before TLS is turned off.
        if (RequiresTls && next.TlsCert is null && !asksForHttp)
        {
            yield return "TLS (--tls-cert, --tls-key, --tls-ca)";
        }

        if (AdminTokenFile is not null && next.AdminTokenFile is null)
        {
            yield return "tokens (--admin-token-file)";
        }
        else if (TlsClientRequired && !(TlsClientCa is UnknownPath ? next.TlsClientRequired : next.Authenticates))
        {
            // Tokens may replace the certificates, but not at the first start on restored data.
            yield return "--tls-client-required";
        }
    }

    private static LastArchive? ArchiveOf(NodeOptions options) =>
        options switch
        {
            { BackupUrl: { } url, S3: { } s3 } => new LastArchive(url.ToString())
            {
                S3Endpoint = s3.Endpoint?.ToString(),
                S3Region = s3.Region,
                S3Credentials = s3.IsAmbient ? s3.Credentials : FullPath(s3.Credentials),
                S3Addressing = s3.IsBucketInHost ? "host" : "path",
            },
            { BackupFolder: { } folder } => new LastArchive(FullPath(folder)!),
            _ => null,
        };

    // An empty path is an error that the option reader reports.
    private static string? FullPath(string? path) =>
        string.IsNullOrWhiteSpace(path) || path.Contains('\0', StringComparison.Ordinal)
            ? path
            : Path.GetFullPath(path);
}

/// <summary>An archive, with the options that reach it. A recovery looks there for later revocations.</summary>
/// <param name="Location">The directory, or the bucket's URL.</param>
public sealed record LastArchive(string Location)
{
    public string? S3Endpoint { get; init; }

    public string? S3Region { get; init; }

    public string? S3Credentials { get; init; }

    public string? S3Addressing { get; init; }
}
