using System.Threading.Channels;
using RaftCluster.Replica.Storage;
using RaftCluster.Shared;

namespace RaftCluster.Replica.Sync;

/// <summary>
/// Syncs a device with the cluster. It uploads the device's writes, and downloads each scope (a table and a key
/// prefix). All of these run independently, so that none blocks another.
/// </summary>
/// <remarks>
/// With automatic sync, one loop uploads the device's writes whenever it is woken, and one loop for each scope catches
/// up and then follows the changes. <see cref="SyncAsync"/> runs the same steps once, for an app that waits for them.
/// </remarks>
internal sealed class Synchronizer : IAsyncDisposable
{
    /// <summary>The pause has long reached its maximum by this many failures, so the count stops there.</summary>
    private const int MaxCountedFailures = 16;

    /// <summary>How long a node holds a request for changes. Proxies often cut off at 30 s or 60 s.</summary>
    private static readonly TimeSpan _longPoll = TimeSpan.FromSeconds(20);

    /// <summary>
    /// How often a scope checks with the leader again, because its node may be cut off or its table's definition
    /// changed.
    /// </summary>
    private static readonly TimeSpan _checkEvery = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(5);

    private readonly DeviceStore _store;
    private readonly TimeProvider _time;
    private readonly Uploader _uploader;
    private readonly Download[] _downloads;
    private readonly Task _running;

#pragma warning disable CA2213 // It has no timer, and calls that come late still read its token.
    private readonly CancellationTokenSource _end = new();
#pragma warning restore CA2213

    // Wakes the upload loop. It holds at most one signal, so many writes in a row wake it once.
    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
    );

    // The current failure of each download by its index, and at UploadErrorIndex that of the uploads; null for none.
    private readonly Exception?[] _errors;

    // For each download, the start time of its last successful catch-up.
    private readonly DateTimeOffset?[] _caughtUp;

    public Synchronizer(DeviceStore store, ReplicaUser user, TimeProvider time, bool autoSync)
    {
        var cluster = new ClusterCalls(user, store);
        _store = store;
        _time = time;
        _uploader = new Uploader(store, cluster, _time);
        _downloads = [.. store.Scopes.Select(scope => new Download(store, cluster, scope))];
        _errors = new Exception?[_downloads.Length + 1];
        _caughtUp = new DateTimeOffset?[_downloads.Length];
        _running = !autoSync
            ? Task.CompletedTask
            : Task.WhenAll([
                Task.Run(() => RepeatAsync(UploadAndWaitAsync)),
                .. _downloads.Select(
                    (_, scopeIndex) => Task.Run(() => RepeatAsync(end => FollowAsync(scopeIndex, end)))
                ),
            ]);
    }

    /// <summary>The current failure of the uploads, or else of a download; null if all succeeded last time.</summary>
    public Exception? Error => _errors.LastOrDefault(static error => error is not null);

    private int UploadErrorIndex => _downloads.Length;

    public void WakeUploads() => _wake.Writer.TryWrite(true);

    /// <summary>Uploads all pending writes, and brings every scope up to date, once.</summary>
    public async Task SyncAsync(CancellationToken cancellation)
    {
        ObjectDisposedException.ThrowIf(_end.IsCancellationRequested, typeof(LocalReplica));
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellation, _end.Token);
        var hadPendingWrites = await _store.ReadAsync(() => _store.Outbox.Pending > 0, either.Token);
        var upload = PushAsync(either.Token);
        var download = CatchUpAsync(either.Token);

        // Wait for both, but throw only the upload's failure now, because the download may be repeated below.
        await Task.WhenAll(upload, download).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await upload;

        // A download may have found that the cluster was restored. The uploader must then check what was lost.
        await PushAsync(either.Token);
        if (hadPendingWrites)
        {
            // The first download may have finished before the writes were applied.
            await CatchUpAsync(either.Token);
        }
        else
        {
            // It has ended already, so this only throws its failure.
            await download;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
    }

    private Task PushAsync(CancellationToken cancellation) =>
        TrackErrorAsync(UploadErrorIndex, _uploader.PushAsync(cancellation), cancellation);

    private Task CatchUpAsync(CancellationToken cancellation) =>
        Task.WhenAll(_downloads.Select((_, scopeIndex) => CatchUpAsync(scopeIndex, cancellation)));

    private async Task CatchUpAsync(int scopeIndex, CancellationToken cancellation)
    {
        var began = _time.GetUtcNow();
        await TrackErrorAsync(scopeIndex, _downloads[scopeIndex].CatchUpAsync(cancellation), cancellation);
        await _store.WriteAsync(
            () =>
            {
                _caughtUp[scopeIndex] = began;
                // The device is only as fresh as its least recent scope.
                if (Array.TrueForAll(_caughtUp, static time => time is not null))
                {
                    _store.Device.RecordSynced(_caughtUp.Min()!.Value);
                }
            },
            cancellation
        );

        // The download may have found that the cluster was restored. The uploader must then check what was lost.
        WakeUploads();
    }

    private async Task UploadAndWaitAsync(CancellationToken end)
    {
        await PushAsync(end);
        await _wake.Reader.ReadAsync(end);
    }

    /// <summary>
    /// Catches up, and then long-polls for changes. It returns when the next check with the leader is due, or the scope
    /// must catch up again, and is then repeated.
    /// </summary>
    private async Task FollowAsync(int scopeIndex, CancellationToken end)
    {
        await CatchUpAsync(scopeIndex, end);
        for (var began = _time.GetTimestamp(); _time.GetElapsedTime(began) < _checkEvery; )
        {
            var poll = _downloads[scopeIndex].FollowAsync(_longPoll, end);
            await TrackErrorAsync(scopeIndex, poll, end);
            var canContinue = await poll;
            if (!canContinue)
            {
                return;
            }
        }
    }

    private async Task TrackErrorAsync(int index, Task work, CancellationToken cancellation)
    {
        try
        {
            await work;
            _errors[index] = null;
        }
        catch (Exception failure) when (!cancellation.IsCancellationRequested)
        {
            _errors[index] = failure;
            throw;
        }
    }

    /// <summary>Repeats work until the replica is closed. Failures don't stop it; they appear in the status.</summary>
    private async Task RepeatAsync(Func<CancellationToken, Task> work)
    {
        for (var failures = 0; !_end.IsCancellationRequested; )
        {
            try
            {
                await work(_end.Token);
                failures = 0;
            }
            catch (Exception)
            {
                var pause = Backoff.Of(failures, _firstPause, _maxPause, Random.Shared.NextDouble());
                failures = Math.Min(failures + 1, MaxCountedFailures);
                await Task.Delay(pause, _time, _end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }
}
