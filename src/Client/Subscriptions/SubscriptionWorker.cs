using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftCluster.Client;

/// <summary>
/// Runs a handler for each event while the host runs. Neither a failing handler nor a cluster failure stops the host.
/// </summary>
internal sealed class SubscriptionWorker<T, THandler>(
    IServiceProvider services,
    string name,
    JsonTypeInfo<T> type,
    SubscriptionWorkerOptions options
) : BackgroundService
    where THandler : class, ISubscriptionHandler<T>
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(5);

    private readonly RaftClusterClient _client = options.Client is { } key
        ? services.GetRequiredKeyedService<RaftClusterClient>(key)
        : services.GetRequiredService<RaftClusterClient>();

    private readonly ILogger _log =
        services.GetService<ILoggerFactory>()?.CreateLogger("RaftCluster.Client.Subscriptions") ?? NullLogger.Instance;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (options.Definition is { } definition)
        {
            await RetryUntilSuccessAsync(
                () => _client.Subscriptions[name].DefineAsync(definition, stoppingToken),
                stoppingToken
            );
        }

        await Task.WhenAll(
            Enumerable
                .Range(0, options.Concurrency)
                .Select(_ =>
                    Task.Run(() => RetryUntilSuccessAsync(() => WorkAsync(stoppingToken), stoppingToken), stoppingToken)
                )
        );
    }

    private async Task RetryUntilSuccessAsync(Func<Task> step, CancellationToken stoppingToken)
    {
        while (true)
        {
            try
            {
                await step();
                return;
            }
            catch (RaftClusterException failed)
            {
                SubscriptionLog.Waits(_log, name, failed.Message);
                await Task.Delay(_pause, services.GetService<TimeProvider>() ?? TimeProvider.System, stoppingToken);
            }
        }
    }

    private async Task WorkAsync(CancellationToken stoppingToken)
    {
        var take = options.Take with
        {
            // Fail at once, so that an outage is logged. This service does its own retrying.
            Patience = TimeSpan.Zero,
            OnUnreadable = (taken, cause) =>
            {
                SubscriptionLog.Failed(_log, cause, name, taken.Id, taken.Attempt);
                try
                {
                    options.Take.OnUnreadable?.Invoke(taken, cause);
                }
                catch (Exception failed)
                {
                    SubscriptionLog.Failed(_log, failed, name, taken.Id, taken.Attempt);
                }
            },
        };

        // Moving on to the next event settles the previous one as done, unless Again has marked it as failed.
        await foreach (var taken in _client.Subscriptions[name].Take(type, take, stoppingToken))
        {
            // The handler is also cancelled when the claim is lost, because another worker may have the event then.
            using var either = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, taken.Lost);
            try
            {
                await using var scope = services.CreateAsyncScope();
                await scope.ServiceProvider.GetRequiredService<THandler>().HandleAsync(taken, either.Token);
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                // Leaving a cancelled loop hands the event back, and no attempt counts.
                return;
            }
            catch (Exception failed)
            {
                SubscriptionLog.Failed(_log, failed, name, taken.Id, taken.Attempt);
                taken.Again(why: $"{failed.GetType().Name}: {failed.Message}");
            }
        }
    }
}

internal static partial class SubscriptionLog
{
    [LoggerMessage(1, LogLevel.Warning, "The worker of the subscription {Subscription} waits: {Cause}")]
    internal static partial void Waits(ILogger log, string subscription, string cause);

    [LoggerMessage(2, LogLevel.Error, "The subscription {Subscription} failed at event {Id}, attempt {Attempt}")]
    internal static partial void Failed(ILogger log, Exception cause, string subscription, string id, int attempt);
}
