using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// A worker's claim on the events of one <c>take</c>. It batches the worker's verdicts (done, failed or released) into
/// few requests, and extends the claim until it is disposed.
/// </summary>
/// <remarks>
/// The worker's loop calls <see cref="Begin"/> before an event, and <see cref="Finish"/> or <see cref="Fail"/> after
/// it. These only record the verdict. It is sent by the next <see cref="SettleAsync"/>: periodically from the
/// background loop that extends the claim, and for the last time when the claim is disposed.
/// </remarks>
internal sealed class Claim : IAsyncDisposable
{
    private const int MaxReasonLength = 200;

    private readonly SubscriptionCalls _calls;
    private readonly string _path;
    private readonly long _id;
    private readonly TimeSpan _duration;
    private readonly CancellationTokenSource _lost;

    // Cancelled by the disposal, to end the loop that extends the claim.
    private readonly CancellationTokenSource _ended = new();
    private readonly Task _extending;

    // Lets one settlement be in flight at a time, so that no verdict is sent twice.
    private readonly SemaphoreSlim _sending = new(1);

    private readonly Lock _lock = new();

    // The events without a verdict, and whether the worker has begun them.
    private readonly Dictionary<string, bool> _open;

    // Verdicts stay here until the cluster has confirmed them.
    private readonly List<string> _done = [];
    private readonly List<Retry> _failed = [];
    private readonly List<string> _released = [];

    internal Claim(SubscriptionCalls calls, string path, long id, TimeSpan duration, List<SubscriptionEvent> events)
    {
        _calls = calls;
        _path = path;
        _id = id;
        _duration = duration;
        Events = events;
        _open = events.ToDictionary(taken => taken.Id, _ => false, StringComparer.Ordinal);
        // The claim counts as lost after its duration. Each extension restarts that timer.
        _lost = new CancellationTokenSource(duration, Time);
        Lost = _lost.Token;
        _extending = ExtendLoopAsync();
    }

    internal IReadOnlyList<SubscriptionEvent> Events { get; }

    /// <summary>Is cancelled when the claim has ended or was not extended in time, and at a sign-out.</summary>
    internal CancellationToken Lost { get; }

    /// <summary>Cancelled when the worker stops. An event that it abandons then does not count as failed.</summary>
    internal CancellationToken Stopping { get; set; }

    private TimeProvider Time => _calls.Dispatcher.Time;

    /// <summary>Marks an event as handed to the worker.</summary>
    internal void Begin(string id)
    {
        lock (_lock)
        {
            _open[id] = true;
        }
    }

    /// <summary>Marks an event as done, unless it already has a verdict.</summary>
    internal void Finish(string id)
    {
        lock (_lock)
        {
            if (_open.Remove(id))
            {
                _done.Add(id);
            }
        }
    }

    /// <summary>
    /// Marks an event as failed, unless it already has a verdict. It is delivered again after <paramref name="after"/>,
    /// or for null after the subscription's own delay.
    /// </summary>
    internal void Fail(string id, TimeSpan? after, string? why)
    {
        lock (_lock)
        {
            if (_open.Remove(id))
            {
                _failed.Add(new Retry(id, after, why?.Length > MaxReasonLength ? why[..MaxReasonLength] : why));
            }
        }
    }

    /// <summary>Sends the verdicts that the cluster has not confirmed.</summary>
    /// <returns>Whether it has confirmed all.</returns>
    internal async Task<bool> SettleAsync(CancellationToken cancellationToken)
    {
        await _sending.WaitAsync(cancellationToken);
        try
        {
            string[] done;
            string[] released;
            Retry[] failed;
            lock (_lock)
            {
                done = [.. _done];
                failed = [.. _failed];
                released = [.. _released];
            }

            var verdicts = new Settlement(_id, OrNone(done), OrNone(failed), OrNone(released));
            var hasVerdicts = done.Length > 0 || failed.Length > 0 || released.Length > 0;
            if (hasVerdicts && !await SendAsync("settle", verdicts, cancellationToken))
            {
                return false;
            }

            // Remove only what was sent. The worker may have added verdicts meanwhile.
            lock (_lock)
            {
                _done.RemoveRange(0, done.Length);
                _failed.RemoveRange(0, failed.Length);
                _released.RemoveRange(0, released.Length);
            }

            return true;
        }
        finally
        {
            _ = _sending.Release();
        }
    }

    /// <summary>
    /// Settles all remaining events: those that were started but not finished have failed, and the rest are released.
    /// </summary>
    public async ValueTask DisposeAsync()
    {
        try
        {
            await _ended.CancelAsync();
            await _extending;
            if (BlockingCalls.IsEnabled)
            {
                // The extension loop may have resumed this method on one of the client's renewal threads, where calls
                // block. Those threads keep all leases and claims alive, so the worker's code must not run on them.
                await Task.Yield();
            }

            FailOrReleaseOpenEvents();

            _ = await SettleAsync(CancellationToken.None);
        }
        finally
        {
            _lost.Dispose();
            _ended.Dispose();
        }
    }

    /// <summary>
    /// Gives a verdict to each event that has none. One that the worker has begun has failed, unless the worker left it
    /// because it is stopping. The others are released, which does not count as an attempt.
    /// </summary>
    private void FailOrReleaseOpenEvents()
    {
        lock (_lock)
        {
            foreach (var (id, isBegun) in _open)
            {
                if (isBegun && !Stopping.IsCancellationRequested)
                {
                    _failed.Add(
                        new Retry(id, After: null, "the worker stopped iterating while it was handling this event")
                    );
                }
                else
                {
                    _released.Add(id);
                }
            }

            _open.Clear();
        }
    }

    private static T[]? OrNone<T>(T[] items) => items.Length == 0 ? null : items;

    // Every third of the claim's duration, sends the pending verdicts and extends the claim.
    private async Task ExtendLoopAsync()
    {
        using var signOut = _calls.Dispatcher.SignedOut.Register(() => _ = _lost.CancelAsync());
        try
        {
            var pause = _duration / 3;
            while (true)
            {
                await Task.Delay(pause, _calls.Dispatcher.RenewalTime, _ended.Token).ConfigureAwait(false);
                if (Lost.IsCancellationRequested)
                {
                    return;
                }

                var roundStartedAt = Time.GetTimestamp();
                _ = await SettleAsync(_ended.Token);
                var extendSentAt = Time.GetTimestamp();
                if (HasOpenEvents() && await SendAsync("extend", new Settlement(_id), _ended.Token))
                {
                    // Count from the sending, the earliest time at which the cluster can have extended the claim.
                    var left = _duration - Time.GetElapsedTime(extendSentAt);
                    _lost.CancelAfter(left > TimeSpan.Zero ? left : TimeSpan.Zero);
                }

                var rest = (_duration / 3) - Time.GetElapsedTime(roundStartedAt);
                pause = rest > TimeSpan.Zero ? rest : TimeSpan.Zero;
            }
        }
        catch (OperationCanceledException)
        {
            // The worker has finished with the claim.
        }
        catch (RaftClusterException)
        {
            // The final settlement will get the same rejection, and throw it to the worker.
            await _lost.CancelAsync();
        }
    }

    private bool HasOpenEvents()
    {
        lock (_lock)
        {
            return _open.Count > 0;
        }
    }

    /// <returns>False if the claim has ended or the cluster is unreachable. The events are then redelivered.</returns>
    private async Task<bool> SendAsync(string action, Settlement body, CancellationToken cancellationToken)
    {
        var json = JsonSerializer.SerializeToUtf8Bytes(body, SubscriptionJson.Default.Settlement);
        var call = SubscriptionCalls.Write(action, HttpMethod.Post, $"{_path}/{action}", json);
        try
        {
            return await _calls.SendAsync(call, static _ => true, cancellationToken);
        }
        catch (RaftClusterException ended)
            when (ended.Problem?.Status is 404 or 409 or 410 || CallOwner.IsSignOut(ended))
        {
            // The cluster no longer has this claim or its subscription, or the user has gone. That concerns the worker
            // only if it still has events to process. Its next poll reports a sign-out.
            if (HasOpenEvents())
            {
                await _lost.CancelAsync();
            }

            return false;
        }
        catch (RaftClusterException failed) when (ClaimPoller.IsOutage(failed))
        {
            return false;
        }
    }
}
