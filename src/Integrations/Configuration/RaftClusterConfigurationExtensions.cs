using RaftCluster.Extensions.Configuration;

namespace Microsoft.Extensions.Configuration;

/// <summary>Adds the rows of a RaftCluster to a configuration.</summary>
public static class RaftClusterConfigurationExtensions
{
    /// <summary>
    /// Adds the rows below a prefix, and reloads them when they change. The sources that were added before name the
    /// cluster, in the section <c>RaftCluster</c> or the connection string <c>raft</c>.
    /// </summary>
    /// <param name="builder">The configuration.</param>
    /// <param name="prefix">With <c>config/app</c>, the row <c>config/app/Mail/Host</c> is <c>Mail:Host</c>.</param>
    /// <param name="configure">Changes the source; null for its defaults.</param>
    /// <exception cref="Options.OptionsValidationException">A setting is wrong; the message names it.</exception>
    public static IConfigurationBuilder AddRaftCluster(
        this IConfigurationBuilder builder,
        string prefix,
        Action<RaftClusterConfigurationSource>? configure = null
    )
    {
        ArgumentNullException.ThrowIfNull(builder);
        var source = new RaftClusterConfigurationSource(prefix);
        // A ConfigurationManager can be read while it is being built. Any other builder must be built first.
        source.Settings.Read(builder as IConfiguration ?? BuildEarlier(builder));
        configure?.Invoke(source);
        return builder.Add(source);
    }

    /// <summary>
    /// Builds the sources added so far. The result is never disposed of, because it shares objects with the final
    /// configuration.
    /// </summary>
    private static IConfigurationRoot BuildEarlier(IConfigurationBuilder builder)
    {
        var earlier = new ConfigurationBuilder();
        foreach (var (name, value) in builder.Properties)
        {
            earlier.Properties[name] = value;
        }

        // A stream can be read only once, and a cluster's rows would be followed twice.
        foreach (var source in builder.Sources)
        {
            if (source is not (StreamConfigurationSource or RaftClusterConfigurationSource))
            {
                _ = earlier.Add(source);
            }
        }

        return earlier.Build();
    }
}
