using Medallion.Threading;
using Medallion.Threading.RaftCluster;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using RaftCluster.Client;
using Provider = Medallion.Threading.RaftCluster.RaftClusterDistributedSynchronizationProvider;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Adds a RaftCluster as the provider of locks and semaphores.</summary>
public static class RaftClusterLockServices
{
    /// <summary>
    /// Adds the providers of locks, reader-writer locks and semaphores. They use the client that was added before, or
    /// else one with the settings of the section <c>RaftCluster</c>.
    /// </summary>
    /// <param name="services">The services.</param>
    /// <param name="configure">Configures the options; null keeps the defaults.</param>
    public static IServiceCollection AddRaftClusterLocks(
        this IServiceCollection services,
        Action<RaftClusterLockOptions>? configure = null
    )
    {
        _ = services
            .TryAddRaftCluster()
            .AddOptions<RaftClusterLockOptions>()
            .Configure(options => configure?.Invoke(options))
            .Validate(options => options.IsValid, RaftClusterLockOptions.Rule)
            .ValidateOnStart();
        services.TryAddSingleton(provider => new Provider(
            provider.GetRequiredService<RaftClusterClient>(),
            provider.GetRequiredService<IOptions<RaftClusterLockOptions>>().Value
        ));
        return services
            .AddSingleton<IDistributedLockProvider>(provider => provider.GetRequiredService<Provider>())
            .AddSingleton<IDistributedReaderWriterLockProvider>(provider => provider.GetRequiredService<Provider>())
            .AddSingleton<IDistributedSemaphoreProvider>(provider => provider.GetRequiredService<Provider>());
    }
}
