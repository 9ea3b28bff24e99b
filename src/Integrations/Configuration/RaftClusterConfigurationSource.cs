using Microsoft.Extensions.Configuration;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// A configuration source that reads the rows below a key prefix, and can fall back to a local copy while the cluster
/// is unavailable.
/// </summary>
public sealed class RaftClusterConfigurationSource : IConfigurationSource
{
    /// <summary>A source of the rows below a prefix.</summary>
    /// <param name="prefix">
    /// The key prefix. Without a trailing slash, the row with exactly this key is included.
    /// </param>
    public RaftClusterConfigurationSource(string prefix)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(prefix);
        Prefix = prefix;
    }

    /// <summary>The key prefix of the rows.</summary>
    public string Prefix { get; }

    /// <summary>The nodes, the token and the CA.</summary>
    public RaftClusterSettings Settings { get; } = new();

    /// <summary>Whether changes of the rows reload the configuration. Default: true.</summary>
    public bool ReloadOnChange { get; set; } = true;

    /// <summary>
    /// Whether startup continues without values that neither the cluster nor the local copy can provide, because the
    /// cluster is unavailable or a row can't be read.
    /// </summary>
    public bool Optional { get; set; }

    /// <summary>
    /// Whether startup fails if the prefix has no rows. Otherwise this is reported to <see cref="OnError"/>.
    /// </summary>
    public bool RequireRows { get; set; }

    /// <summary>
    /// The settings, such as <c>Search:Filter</c>, whose rows are plain text and are never parsed as JSON. A text such
    /// as <c>["a" or "b"]</c> otherwise counts as JSON with a typo.
    /// </summary>
    public ISet<string> TextSettings { get; } = new HashSet<string>(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Whether an array under a longer key overrides that of a shorter key item by item, as a second JSON file does.
    /// Otherwise it replaces the whole array.
    /// </summary>
    public bool MergeArrays { get; set; }

    /// <summary>
    /// Whether to cache the values in a file, so that the service can start while the cluster is unavailable. Default:
    /// true.
    /// </summary>
    public bool KeepLocalCopy { get; set; } = true;

    /// <summary>The path of the local copy; null or empty uses a file in the user's local application data.</summary>
    public string? LocalCopyPath { get; set; }

    /// <summary>
    /// Receives the errors that the provider survives, such as a row that can't be read. By default it writes a line to
    /// standard error, because a host has no logger yet while it reads its configuration.
    /// </summary>
    public Action<Exception> OnError { get; set; } = error => Console.Error.WriteLine($"RaftCluster: {error.Message}");

    /// <inheritdoc/>
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new RaftClusterConfigurationProvider(this);
}
