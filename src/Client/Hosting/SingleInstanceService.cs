using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftCluster.Client;

/// <summary>
/// A hosted service that runs on one instance of an application at a time: the one that holds the lock of its name. The
/// others wait, and one of them takes over when that instance stops, dies or is cut off.
/// </summary>
public abstract partial class SingleInstanceService : BackgroundService
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);

    private readonly RaftClusterClient _client;
    private readonly string _name;
    private readonly ILogger _log;

    /// <summary>Creates a service that excludes all other instances with the same name.</summary>
    /// <param name="client">The cluster.</param>
    /// <param name="name">The name of its lock.</param>
    protected SingleInstanceService(RaftClusterClient client, string name)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        _client = client;
        _name = name;
        _log = client.LoggerFactory?.CreateLogger(CallTrace.SourceName) ?? NullLogger.Instance;
    }

    /// <summary>How long the others wait for an instance that has died. Default: 10 seconds.</summary>
    protected TimeSpan TimeToLive { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Does the work. It is called again after the lock was lost or the cluster was unavailable. If it returns
    /// normally, this instance is done and the next one takes over. Other exceptions end the service as they end any
    /// hosted service.
    /// </summary>
    /// <param name="fence">Send it with each write, so that the cluster rejects a former holder's.</param>
    /// <param name="cancellationToken">Cancelled when the lock is lost, or the host stops.</param>
    protected abstract Task RunAsync(Fence fence, CancellationToken cancellationToken);

    /// <inheritdoc/>
    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                if (await RunWithLockAsync(stoppingToken))
                {
                    return;
                }

                LogInterrupted(_log, _name, cause: null);
            }
            catch (RaftClusterException transient)
                when (transient.Retryable
                    || transient is ClusterUnavailableException or OutcomeUnknownException or FencedException
                    // The service's token has got another subject. The lock is requested again with that token.
                    || CallOwner.IsSignOut(transient)
                )
            {
                LogInterrupted(_log, _name, transient);
                await Task.Delay(_pause, stoppingToken);
            }
        }
    }

    /// <returns>Whether the service has finished; false if it lost the lock.</returns>
    private async Task<bool> RunWithLockAsync(CancellationToken stoppingToken)
    {
        await using var held = await _client.Locks.AcquireAsync(
            _name,
            new() { TimeToLive = TimeToLive },
            stoppingToken
        );
        using var either = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, stoppingToken);
        LogRunning(_log, _name, held.Fence.Number);
        try
        {
            await RunAsync(held.Fence, either.Token);
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            // The work stopped because it was cancelled.
        }

        return !held.Lost.IsCancellationRequested;
    }

    [LoggerMessage(4, LogLevel.Information, "{Name} runs on this instance, with fence {Fence}", EventName = "Running")]
    private static partial void LogRunning(ILogger log, string name, long fence);

    [LoggerMessage(
        5,
        LogLevel.Warning,
        "{Name} lost its lock or its connection to the cluster, and waits to acquire the lock again",
        EventName = "Interrupted"
    )]
    private static partial void LogInterrupted(ILogger log, string name, Exception? cause);
}
