using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using RaftCluster.Client;
using RaftCluster.Extensions.Caching;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds a RaftCluster as the distributed cache.</summary>
public static class RaftClusterCacheServices
{
    /// <summary>
    /// Adds <see cref="IDistributedCache"/> and <see cref="IBufferDistributedCache"/>. They use the client that was
    /// added before, or else one with the settings of the section <c>RaftCluster</c>.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="configure">Configures the options; null keeps the defaults.</param>
    public static IServiceCollection AddRaftClusterCache(
        this IServiceCollection services,
        Action<RaftClusterCacheOptions>? configure = null
    )
    {
        _ = services
            .TryAddRaftCluster()
            .AddOptions<RaftClusterCacheOptions>()
            .Configure(options => configure?.Invoke(options))
            .ValidateOnStart();
        services.TryAddEnumerable(
            ServiceDescriptor.Singleton<IValidateOptions<RaftClusterCacheOptions>, CacheOptionsValidation>()
        );
        services.TryAddSingleton(provider => new RaftClusterCache(
            provider.GetRequiredService<RaftClusterClient>(),
            provider.GetRequiredService<IOptions<RaftClusterCacheOptions>>(),
            provider.GetService<TimeProvider>()
        ));
        return services
            .AddSingleton<IDistributedCache>(provider => provider.GetRequiredService<RaftClusterCache>())
            .AddSingleton<IBufferDistributedCache>(provider => provider.GetRequiredService<RaftClusterCache>());
    }
}
