using System.Collections.Immutable;
using System.Security.Cryptography;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Caches the checkpoints (copies) of this node's rows that are being sent as snapshots or backups. Several members can
/// share one copy. It stays for a while after its last use, so that an interrupted transfer can resume.
/// </summary>
internal sealed class SnapshotCache(
    IStateMachine machine,
    StoreFolders folders,
    Func<long, ConfigurationAt> configurationAt,
    TimeProvider time,
    Action<string, string> onRemoveFailed
) : IAsyncDisposable
{
    /// <summary>How long an unused copy stays.</summary>
    private static readonly TimeSpan _linger = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The maximum age of a copy for a new transfer. The younger the copy, the less of the log must follow it.
    /// </summary>
    private static readonly TimeSpan _maxAge = TimeSpan.FromMinutes(5);

    private readonly AsyncLock _making = new();
    private readonly Lock _gate = new();
    private readonly List<CachedSnapshot> _copies = [];
    private readonly List<ViewHold> _views = [];
    private Task _verifying = Task.CompletedTask;
    private bool _disposed;

    /// <summary>The size of a copy that was made now.</summary>
    public long RowBytes() =>
        new DirectoryInfo(folders.Current).EnumerateFiles().Sum(file => file.Exists ? file.Length : 0);

    /// <summary>The space that only a copy takes: its hard links to files that the store has replaced.</summary>
    public long BytesHeldBy(CachedSnapshot? copy) =>
        copy?.Manifest.Files.Where(file => !File.Exists(Path.Combine(folders.Current, file.Name)))
            .Sum(file => file.Length)
        ?? 0;

    /// <inheritdoc cref="IRowSnapshots.HoldView"/>
    public ViewHold HoldView()
    {
        var view = new ViewHold(time);
        lock (_gate)
        {
            _views.Add(view);
        }

        return view;
    }

    /// <summary>Ends all uses of the copies and views that hold too many bytes, and removes those copies.</summary>
    public void RevokeUnless(Func<long, bool> mayHold)
    {
        CachedSnapshot[] copies;
        ViewHold[] views;
        lock (_gate)
        {
            _views.RemoveAll(view => view.HasEnded);
            copies = [.. _copies];
            views = [.. _views];
        }

        if (views.Length > 0 && Directory.Exists(folders.Current))
        {
            var storeBytes = RowBytes();
            Array.ForEach(views, view => view.RevokeUnless(mayHold, storeBytes));
        }

        foreach (
            var copy in copies.Where(copy => copy.Revocation.IsCancellationRequested || !mayHold(BytesHeldBy(copy)))
        )
        {
            copy.Revocation.Cancel();
            Expire(copy);
        }
    }

    /// <summary>Returns a new or recent copy. The caller must pass it to <see cref="Return"/>.</summary>
    /// <param name="atLeast">The log index that the copy must include; null for a new copy.</param>
    /// <param name="resumable">
    /// The copy of an interrupted transfer, which is reused however old it is; null for none.
    /// </param>
    /// <param name="token">Ends the wait for one that another user is making.</param>
    /// <exception cref="StorageException">The copy can't be made.</exception>
    public async Task<CachedSnapshot> AcquireAsync(long? atLeast, CachedSnapshot? resumable, CancellationToken token)
    {
        // One copy is made at a time, so a caller that has waited here can usually reuse the new one.
        using var permit = await _making.AcquireAsync(token);
        if (atLeast is { } index && Reuse(index, resumable) is { } made)
        {
            return made;
        }

        var copy = await OwnThread.RunAsync(Make);
        copy.IsResumable = atLeast is not null;
        _verifying = BackgroundTasks.WatchAsync(
            "snapshot check",
            OnFailure.Log,
            WhenEndedAsync(_verifying, copy.Verified)
        );
        lock (_gate)
        {
            _copies.Add(copy);
        }

        return copy;
    }

    public void Return(CachedSnapshot copy)
    {
        lock (_gate)
        {
            if (--copy.Users == 0 && !_disposed)
            {
                // Without hard links, each copy takes as much space as the store.
                var delay = copy.IsResumable ? _linger : TimeSpan.Zero;
                copy.Expiry = time.CreateTimer(_ => Expire(copy), null, delay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    /// <summary>Waits until no copy is being made or verified, and prevents new ones.</summary>
    public async ValueTask DisposeAsync()
    {
        // The lock is never released, which is what prevents new copies.
        await _making.AcquireAsync();
        await _verifying;
        lock (_gate)
        {
            _disposed = true;
            foreach (var copy in _copies)
            {
                copy.Expiry?.Dispose();
            }
        }
    }

    // A failure is for the copy's users to report. A check also fails when its unused copy is removed under it.
    private static async Task WhenEndedAsync(Task earlier, Task check) =>
        await Task.WhenAll(earlier, check).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Starts another use of the newest suitable copy; null if there is none.</summary>
    private CachedSnapshot? Reuse(long atLeast, CachedSnapshot? resumable)
    {
        lock (_gate)
        {
            var copy = _copies.FindLast(copy =>
                copy.Manifest.Position.Index >= atLeast
                && !copy.Revocation.IsCancellationRequested
                && (copy == resumable || time.GetElapsedTime(copy.MadeAt) < _maxAge)
            );
            if (copy is not null)
            {
                copy.Users++;
                copy.IsResumable = true;
                copy.Expiry?.Dispose();
                copy.Expiry = null;
            }

            return copy;
        }
    }

    /// <summary>
    /// Creates a checkpoint, with the caller as its first user, and starts to verify it. Its manifest has a random id,
    /// its files, and the members as of its position.
    /// </summary>
    private CachedSnapshot Make()
    {
        var folder = folders.NextCopy();
        var position = machine.Checkpoint(folder);
        Span<byte> id = stackalloc byte[16];
        RandomNumberGenerator.Fill(id);
        var files = new DirectoryInfo(folder)
            .EnumerateFiles()
            .OrderBy(file => file.Name, StringComparer.Ordinal)
            .Select(file => new SnapshotFile(file.Name, file.Length))
            .ToImmutableArray();
        return new CachedSnapshot(
            folder,
            new SnapshotManifest(BitConverter.ToUInt128(id), position, files, configurationAt(position.Index)),
            time.GetTimestamp()
        )
        {
            Users = 1,
            Verified = OwnThread.RunAsync(() => RowStore.Verify(folder)),
        };
    }

    private void Remove(string folder)
    {
        try
        {
            folders.Remove(folder);
        }
        catch (IOException failure)
        {
            // The folder only occupies disk space until the next start.
            onRemoveFailed(folder, failure.Message);
        }
    }

    /// <summary>Removes a copy, unless it is in use.</summary>
    public void Expire(CachedSnapshot copy)
    {
        lock (_gate)
        {
            if (copy.Users > 0 || _disposed || !_copies.Remove(copy))
            {
                return;
            }

            copy.Expiry?.Dispose();
        }

        Remove(copy.Folder);
    }
}

internal sealed class CachedSnapshot(string folder, SnapshotManifest manifest, long madeAt)
{
    public string Folder => folder;

    public SnapshotManifest Manifest => manifest;

    public long MadeAt => madeAt;

    /// <inheritdoc cref="RowSnapshot.Verified"/>
    public required Task Verified { get; init; }

    /// <summary>Cancelled when the node needs the copy's space.</summary>
    public CancellationTokenSource Revocation { get; } = new();

    /// <summary>Whether a member was sent it, and may come back for the rest. A backup never does.</summary>
    public bool IsResumable { get; set; }

    /// <summary>The number of current users. Guarded by the cache's lock.</summary>
    public int Users { get; set; }

    /// <summary>Removes the copy when it has been unused for a while. Guarded by the cache's lock.</summary>
    public ITimer? Expiry { get; set; }
}
