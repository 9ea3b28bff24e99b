using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;
using RaftCluster.AspNetCore.DataProtection;
using RaftCluster.Client;

namespace Microsoft.AspNetCore.DataProtection;

/// <summary>Stores Data Protection keys in a RaftCluster.</summary>
public static class RaftClusterDataProtectionExtensions
{
    /// <summary>
    /// Stores the key ring in the table <c>kv</c>. It uses the client that was added before, or else one with the
    /// settings of the section <c>RaftCluster</c>.
    /// </summary>
    /// <param name="builder">The Data Protection builder.</param>
    /// <param name="prefix">The keys are stored below this prefix and a slash. Store nothing else there.</param>
    public static IDataProtectionBuilder PersistKeysToRaftCluster(
        this IDataProtectionBuilder builder,
        string prefix = "data-protection"
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(prefix);
        _ = builder
            .Services.TryAddRaftCluster()
            .AddOptions<KeyManagementOptions>()
            .Configure<RaftClusterClient>(
                (options, client) => options.XmlRepository = new KeyRepository(client, $"{prefix.TrimEnd('/')}/")
            );
        return builder;
    }
}
