using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using RaftCluster.Client;

namespace Microsoft.Extensions.DependencyInjection;

/// <summary>Workers of subscriptions as hosted services.</summary>
public static class SubscriptionServices
{
    /// <summary>Adds a hosted service that hands each event of a subscription to a handler.</summary>
    /// <typeparam name="T">The rows' type.</typeparam>
    /// <typeparam name="THandler">
    /// The handler, which is registered as a scoped service unless it is already registered.
    /// </typeparam>
    /// <param name="services">The services, with the client that <c>AddRaftCluster</c> adds.</param>
    /// <param name="subscription">The subscription's name.</param>
    /// <param name="type">The JSON metadata for reading rows without reflection.</param>
    /// <param name="options">The concurrency, and the subscription's definition.</param>
    public static IServiceCollection AddSubscriptionWorker<
        T,
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler
    >(
        this IServiceCollection services,
        string subscription,
        JsonTypeInfo<T> type,
        SubscriptionWorkerOptions? options = null
    )
        where THandler : class, ISubscriptionHandler<T>
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(subscription);
        ArgumentNullException.ThrowIfNull(type);
        options ??= new();
        ArgumentOutOfRangeException.ThrowIfLessThan(options.Concurrency, 1);
        services.TryAddScoped<THandler>();

        // AddHostedService would drop a second worker with the same handler.
        return services.AddSingleton<IHostedService>(provider => new SubscriptionWorker<T, THandler>(
            provider,
            subscription,
            type,
            options
        ));
    }

    /// <summary>
    /// Adds a hosted service that hands each event of a subscription to a handler. It reads rows by reflection, as a
    /// table does.
    /// </summary>
    /// <typeparam name="T">The rows' type.</typeparam>
    /// <typeparam name="THandler">
    /// The handler, which is registered as a scoped service unless it is already registered.
    /// </typeparam>
    /// <param name="services">The services, with the client that <c>AddRaftCluster</c> adds.</param>
    /// <param name="subscription">The subscription's name.</param>
    /// <param name="options">The concurrency, and the subscription's definition.</param>
    [RequiresUnreferencedCode(WebJson.UsesReflection)]
    [RequiresDynamicCode(WebJson.UsesReflection)]
    public static IServiceCollection AddSubscriptionWorker<
        T,
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler
    >(this IServiceCollection services, string subscription, SubscriptionWorkerOptions? options = null)
        where THandler : class, ISubscriptionHandler<T> =>
        services.AddSubscriptionWorker<T, THandler>(subscription, WebJson.RowTypeOf<T>(), options);
}
