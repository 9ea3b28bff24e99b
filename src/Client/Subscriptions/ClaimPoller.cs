using System.Globalization;
using System.Text.Json;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>Long-polls for a worker's next claim until it gets one, retrying through elections and outages.</summary>
internal sealed class ClaimPoller
{
    /// <summary>After this time, a loop over single events releases the rest of its batch to other workers.</summary>
    internal static readonly TimeSpan MaxBatchTime = TimeSpan.FromSeconds(5);

    /// <summary>The wait of one long poll. It is short because a hung leader blocks the worker for that long.</summary>
    private static readonly TimeSpan _wait = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _targetBatchTime = TimeSpan.FromSeconds(1);

    private readonly SubscriptionCalls _calls;
    private readonly string _path;
    private readonly string _worker;
    private readonly TimeSpan _timeout;

    internal ClaimPoller(SubscriptionCalls calls, string path, TakeOptions options)
    {
        if (options.Most is < 1 or > 1000)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options),
                options.Most,
                "Most, the maximum number of events to take, must be from 1 to 1,000."
            );
        }

        _calls = calls.ForWork();
        _path = path;
        Max = options.Most;
        _timeout = Timeouts.Of(options.Patience);
        var machine = Environment.MachineName;
        _worker = Uri.EscapeDataString(
            options.Worker
                ?? string.Create(
                    CultureInfo.InvariantCulture,
                    $"{machine[..Math.Min(machine.Length, 50)]}-{Environment.ProcessId}"
                )
        );
    }

    /// <summary>The maximum number of events in a claim.</summary>
    internal int Max { get; }

    /// <summary>
    /// The size of the next batch: as many events as the worker finishes in about a second, but at most four times the
    /// last batch.
    /// </summary>
    internal int NextSize(int finished, TimeSpan took)
    {
        var fitting = took > TimeSpan.Zero ? finished * (_targetBatchTime / took) : Max;
        return (int)Math.Clamp(Math.Min(fitting, finished * 4), 1, Max);
    }

    /// <summary>
    /// Waits for a claim of up to <paramref name="max"/> events. It throws if the cluster has not responded for the
    /// whole timeout.
    /// </summary>
    internal async Task<Claim> TakeAsync(int max, CancellationToken cancellationToken)
    {
        var time = _calls.Dispatcher.Time;
        var options = _calls.Dispatcher.Options;
        var target = string.Create(
            CultureInfo.InvariantCulture,
            $"{_path}/take?worker={_worker}&most={max}&wait={_wait.TotalSeconds}s"
        );

        // A claim whose response was lost expires on its own, so a retry loses nothing.
        var call = SubscriptionCalls.Write("take", HttpMethod.Post, target) with
        {
            // The URL has the wait already. The response gets some extra time to arrive, at most another wait.
            SendsWaitHeader = false,
            Timeout = _wait + (_calls.Timeout < _wait ? _calls.Timeout : _wait),
        };
        var responded = time.GetTimestamp();
        var failures = 0;
        while (true)
        {
            try
            {
                if (await _calls.SendAsync(call, Read, cancellationToken) is { } claim)
                {
                    // An event that the worker abandons because it stops does not count as failed.
                    claim.Stopping = cancellationToken;
                    return claim;
                }

                // The poll ended without events. The cluster has responded, so the timeout starts again.
                responded = time.GetTimestamp();
                failures = 0;
            }
            catch (RaftClusterException failed) when (IsOutage(failed) && time.GetElapsedTime(responded) < _timeout)
            {
                var spread = options.Jitter.NextDouble();
                var pause = Backoff.Of(failures++, options.FirstBackoff, options.LongestBackoff, spread);
                await Task.Delay(pause, time, cancellationToken);
            }
        }
    }

    /// <inheritdoc cref="Dispatcher.ThrowIfSignedOutAsync"/>
    internal ValueTask ThrowIfSignedOutAsync(CancellationToken cancellation) =>
        _calls.Dispatcher.ThrowIfSignedOutAsync(cancellation);

    /// <summary>Whether a failure is caused by the cluster's state rather than by the request.</summary>
    internal static bool IsOutage(RaftClusterException failed) =>
        failed is ClusterUnavailableException or OutcomeUnknownException || failed.Retryable;

    /// <summary>Parses the response to a poll; null if it has no events.</summary>
    private Claim? Read(JsonElement response)
    {
        List<SubscriptionEvent> events =
        [
            .. response.GetProperty("events").EnumerateArray().Select(SubscriptionJson.EventOf),
        ];
        if (events.Count == 0)
        {
            return null;
        }

        var duration = response.GetProperty("until").Deserialize(SubscriptionJson.Default.TimeSpan);
        return new Claim(_calls, _path, response.GetProperty("claim").GetInt64(), duration, events);
    }
}
