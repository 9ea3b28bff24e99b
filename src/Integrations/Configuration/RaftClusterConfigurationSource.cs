using Microsoft.Extensions.Configuration;
using RaftCluster.Client;

namespace RaftCluster.Extensions.Configuration;

/// <summary>Which rows make a configuration, and what happens while the cluster is away.</summary>
public sealed class RaftClusterConfigurationSource : IConfigurationSource
{
    /// <summary>A source of the rows below a prefix.</summary>
    /// <param name="prefix">How the keys begin. Without a final slash, the row of this very key counts too.</param>
    public RaftClusterConfigurationSource(string prefix)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(prefix);
        Prefix = prefix;
    }

    /// <summary>How the keys of the rows begin.</summary>
    public string Prefix { get; }

    /// <summary>The nodes, the token and the CA.</summary>
    public RaftClusterSettings Settings { get; } = new();

    /// <summary>Whether changes of the rows reload the configuration. Default: true.</summary>
    public bool ReloadOnChange { get; set; } = true;

    /// <summary>
    /// Whether a start goes on without the values that neither the cluster nor the local copy can give: while the
    /// cluster is away, or of a row that can't be read.
    /// </summary>
    public bool Optional { get; set; }

    /// <summary>Whether a start fails on a prefix without rows. Otherwise <see cref="OnError"/> hears of it.</summary>
    public bool RequireRows { get; set; }

    /// <summary>Whether the values are kept in a file, for a start while the cluster is away. Default: true.</summary>
    public bool KeepLocalCopy { get; set; } = true;

    /// <summary>That file; null or empty for one below the user's local application data.</summary>
    public string? LocalCopyPath { get; set; }

    /// <summary>
    /// Hears of what the provider outlives, such as a row that can't be read. By default it writes a line to standard
    /// error, because a host has no logger yet while it reads its configuration.
    /// </summary>
    public Action<Exception> OnError { get; set; } = error => Console.Error.WriteLine($"RaftCluster: {error.Message}");

    /// <inheritdoc/>
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new RaftClusterConfigurationProvider(this);
}
