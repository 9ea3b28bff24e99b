using Microsoft.Win32.SafeHandles;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// Sends a snapshot to a follower whose next entry was compacted from this node's log. It runs outside the replication
/// rounds, on its own connection, and never counts as an acknowledgement. A "copy" here is the checkpoint of the rows
/// that is sent.
/// </summary>
/// <param name="rate">Limits the bytes that are sent per second.</param>
/// <param name="currentTerm">The term in which this node supplies the follower. A change ends the transfer.</param>
/// <param name="fail">Reports that this node's rows can't be read. That ends it, unless it is the only voter.</param>
/// <param name="stop">Ends the process, with an exit code and a reason.</param>
internal sealed partial class SnapshotSender(
    Member to,
    IPeerLink link,
    IRaftLog log,
    SnapshotCache cache,
    TokenBucket rate,
    Func<long?> currentTerm,
    Func<StorageException, Task> fail,
    Action<int, string> stop,
    ConsensusMeasures measures,
    TimeProvider time,
    ILogger logger
) : IDisposable
{
    /// <summary>
    /// The most bytes in one request. It is small enough to stay out of the large object heap at both ends.
    /// </summary>
    private const int ChunkBytes = 64 << 10;

    /// <summary>The chunks in flight. Their 4 MiB fill a link of 200 Mbit/s with a round trip of 150 ms.</summary>
    private const int WindowChunks = 64;

    // How long the follower may be silent after a request, and after the order to install.
    private static readonly TimeSpan _chunkLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _installLimit = TimeSpan.FromMinutes(5);

    // The shortest and the usual longest pause after a failed transfer.
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan _yieldPause = TimeSpan.FromMilliseconds(20);

    private readonly CancellationTokenSource _disposing = new();

    // The running or last transfer; null once it is abandoned.
    private volatile Transfer? _transfer;

    // 1 while a transfer runs, and otherwise 0.
    private int _isRunning;

    // How long after the timestamp _endedAt no transfer may start; zero unless the last one failed.
    private TimeSpan _retryPause;
    private long _endedAt;

    /// <summary>The progress of the transfer; null when nothing is being sent.</summary>
    public SnapshotProgress? Progress { get; private set; }

    /// <summary>
    /// The copy of a running or interrupted transfer. The next one reuses it, so that the follower keeps what it has.
    /// </summary>
    public CachedSnapshot? Copy { get; private set; }

    /// <summary>Whether it is making a copy or sending one.</summary>
    public bool IsRunning => Volatile.Read(ref _isRunning) != 0;

    /// <summary>Whether it sends only with the rate that the other transfers leave unused.</summary>
    public bool Yields { get; set; }

    /// <summary>The entry after which the follower needs the log, given a snapshot of that term; 0 for none.</summary>
    public long IndexIn(long term) => _transfer is { } last && last.Term == term ? last.Index : 0;

    /// <summary>Ends a running transfer, and gives up its copy and the log after it.</summary>
    public void Abandon() => Interlocked.Exchange(ref _transfer, null)?.Ending.Cancel();

    /// <summary>Starts to send a snapshot, unless a transfer is running or has just failed.</summary>
    public void StartIfIdle(long term)
    {
        if (
            _disposing.IsCancellationRequested
            || IsPausedAfterFailure()
            || Interlocked.Exchange(ref _isRunning, 1) != 0
        )
        {
            return;
        }

        BackgroundTasks.Forget(
            "snapshot transfer",
            OnFailure.EndNode,
            Task.Run(() => RunAsync(term), CancellationToken.None)
        );
    }

    public void Dispose() => _disposing.Cancel();

    private bool IsPausedAfterFailure() => _retryPause > TimeSpan.Zero && time.GetElapsedTime(_endedAt) < _retryPause;

    /// <summary>Makes one transfer. Each kind of failure sets its own pause before the next attempt.</summary>
    private async Task RunAsync(long term)
    {
        var startedAt = time.GetTimestamp();

        // The copy must reach the entry before the log's first one, so that the log can continue from it.
        var transfer = _transfer = new Transfer(term) { Index = log.FirstIndex - 1 };
        CachedSnapshot? copy = null;
        try
        {
            copy = await cache.AcquireAsync(transfer.Index, Copy, _disposing.Token);
            (Copy, transfer.Index) = (copy, copy.Manifest.Position.Index);
            using var ending = CancellationTokenSource.CreateLinkedTokenSource(
                _disposing.Token,
                transfer.Ending.Token,
                copy.Revocation.Token
            );
            try
            {
                await SendAsync(copy, term, ending.Token);
                Copy = null;
                _retryPause = TimeSpan.Zero;
            }
            finally
            {
                cache.Return(copy);
            }
        }
        catch (SnapshotRejectedException full) when (full.LacksSpace)
        {
            // The follower's disk is too full. Drop the copy: it would pin the space of rows that are deleted
            // meanwhile, and a later one may fit. Making a copy flushes the rows, so pause for ten times as long as
            // this attempt took: after 20 s of work, for 200 s.
            var cooldown = time.GetElapsedTime(startedAt) * 10;
            GiveUp(cooldown > _maxPause ? cooldown : _maxPause, full.Message);
        }
        catch (Exception broken) when (broken is PeerUnavailableException or SnapshotRejectedException or IOException)
        {
            // Retry soon after a first failure, or after a broken connection that had made progress. Otherwise back
            // off.
            var isFirstFailure = _retryPause == TimeSpan.Zero;
            var retriesSoon = isFirstFailure || (Progress is { Sent: > 0 } && broken is PeerUnavailableException);
            _retryPause = retriesSoon ? _firstPause : Backoff.Next(_retryPause, _maxPause);
            measures.SnapshotsInterrupted.Add();
            Log.Broken(logger, to.Id, broken.Message);
        }
        catch (StorageException failed) when (copy is null && failed.Fault != StorageFault.Corrupt)
        {
            // Only the checkpoint has failed, as for lack of space. A failed store shows at its next write.
            GiveUp(_maxPause, failed.Message);
        }
        catch (StorageException failed)
        {
            await fail(failed);
            GiveUp(_maxPause, failed.Message);
        }
        catch (OperationCanceledException) when (_disposing.IsCancellationRequested)
        {
            // This node is stopping.
        }
        catch (OperationCanceledException)
        {
            GiveUp(_maxPause, "this node no longer retains the snapshot");
        }
        catch (Exception unexpected)
        {
            // Nobody awaits this task, so nobody else would notice.
            stop(ExitCode.Internal, $"sending a snapshot failed: {unexpected.GetType().Name}: {unexpected.Message}");
            throw;
        }
        finally
        {
            Progress = null;
            _endedAt = time.GetTimestamp();
            Volatile.Write(ref _isRunning, 0);
        }
    }

    private void GiveUp(TimeSpan pause, string reason)
    {
        if (Copy is { } copy)
        {
            cache.Expire(copy);
        }

        (Copy, _transfer, _retryPause) = (null, null, pause);
        measures.SnapshotsInterrupted.Add();
        Log.Broken(logger, to.Id, reason);
    }

    private async Task WaitForRateAsync(int bytes, CancellationToken token)
    {
        while (Yields)
        {
            if (rate.TryTake(bytes))
            {
                return;
            }

            await Task.Delay(_yieldPause, token);
        }

        await rate.TakeAsync(bytes, token);
    }

    // Sends the manifest (the list of files), then the files, and finally the order to install. The follower steers: a
    // reply Continue names the file and the offset that it needs next, and Complete says that it has all.
    private async Task SendAsync(CachedSnapshot copy, long term, CancellationToken token)
    {
        var manifest = copy.Manifest;
        var startedAt = time.GetTimestamp();
        var total = manifest.Bytes;
        var reply = await CallAsync(Frame.SnapshotBegin(term, manifest.Encode()), term, _chunkLimit, token);
        Log.Begun(logger, to.Id, manifest.Position.Index, total, manifest.Files.Length, BytesReceived(manifest, reply));
        while (reply.Response == SnapshotResponse.Continue)
        {
            reply = await SendChunksAsync(copy, reply, term, token);
        }

        if (reply.Response == SnapshotResponse.Complete)
        {
            await copy.Verified.WaitAsync(token);
            reply = await InstallAsync(copy, term, token);
        }

        if (reply.Response != SnapshotResponse.Installed)
        {
            throw new SnapshotRejectedException(
                $"{to.Id} responded {reply.Response} instead of installing the snapshot"
            );
        }

        var took = time.GetElapsedTime(startedAt);
        measures.SnapshotsSent.Add();
        measures.SnapshotTook?.Invoke(took);
        Log.Installed(logger, to.Id, manifest.Position.Index, (long)took.TotalMilliseconds);
    }

    private async Task<SnapshotReply> InstallAsync(CachedSnapshot copy, long term, CancellationToken token)
    {
        try
        {
            return await CallAsync(Frame.SnapshotInstall(term, copy.Manifest.Id), term, _installLimit, token);
        }
        catch (SnapshotRejectedException) when (currentTerm() == term)
        {
            // The term is unchanged, so the follower has rejected it, and may have found the copy corrupt. The copy
            // shares its files with this node's rows, so check them: if they are damaged, this throws a
            // StorageException.
            await OwnThread.RunAsync(() => RowStore.Verify(copy.Folder));
            throw;
        }
    }

    /// <summary>
    /// Sends the rest of the file that the receiver requests, and the files after it, without waiting for each reply.
    /// </summary>
    /// <returns>The last reply. The receiver ignores a chunk that it does not need next.</returns>
    private async Task<SnapshotReply> SendChunksAsync(
        CachedSnapshot copy,
        SnapshotReply requested,
        long term,
        CancellationToken token
    )
    {
        var manifest = copy.Manifest;
        RequireValidPosition(manifest, requested);
        var lastReply = requested;
        var inFlight = new Queue<(Task<SnapshotReply> Reply, int Length)>();
        try
        {
            for (var fileNumber = requested.File; fileNumber < manifest.Files.Length; fileNumber++)
            {
                if (copy.Verified.IsFaulted)
                {
                    await copy.Verified;
                }

                var offset = fileNumber == requested.File ? requested.Offset : 0;
                var (name, fileLength) = manifest.Files[fileNumber];
                using var file = File.OpenHandle(Path.Combine(copy.Folder, name));

                // An empty file has one empty chunk.
                do
                {
                    var length = (int)Math.Min(ChunkBytes, fileLength - offset);
                    await WaitForRateAsync(Math.Max(1, length), token);
                    var frame = ReadChunkFrame(file, manifest.Id, fileNumber, offset, length, term);
                    inFlight.Enqueue((CallAsync(frame, term, _chunkLimit, token), length));
                    offset += length;
                    await TakeRepliesAsync(maxInFlight: WindowChunks - 1);
                } while (offset < fileLength);
            }

            await TakeRepliesAsync(maxInFlight: 0);
            return lastReply;
        }
        finally
        {
            // After a failure, wait for the chunks in flight, so that the next transfer does not mix with them.
            await ((Task)Task.WhenAll(inFlight.Select(chunk => chunk.Reply))).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing
            );
        }

        // Takes the replies that have arrived, and waits for more until few enough chunks are in flight.
        async Task TakeRepliesAsync(int maxInFlight)
        {
            while (inFlight.TryPeek(out var oldest) && (oldest.Reply.IsCompleted || inFlight.Count > maxInFlight))
            {
                lastReply = await inFlight.Dequeue().Reply;
                measures.SnapshotBytesSent.Add(oldest.Length);
                Progress = new SnapshotProgress(
                    manifest.Position.Index,
                    BytesReceived(manifest, lastReply),
                    manifest.Bytes
                );
            }
        }
    }

    private void RequireValidPosition(SnapshotManifest manifest, SnapshotReply requested)
    {
        var hasFile = requested.File >= 0 && requested.File < manifest.Files.Length;
        if (!hasFile || requested.Offset < 0 || requested.Offset > manifest.Files[requested.File].Length)
        {
            throw new SnapshotRejectedException(
                $"{to.Id} requested byte {requested.Offset} of file {requested.File}, which is not in the snapshot"
            );
        }
    }

    private static byte[] ReadChunkFrame(
        SafeFileHandle file,
        UInt128 id,
        int fileNumber,
        long offset,
        int length,
        long term
    )
    {
        var frame = Frame.ChunkFor(length, out var bytes);
        for (var read = 0; read < length; )
        {
            var part = RandomAccess.Read(file, bytes[read..], offset + read);
            if (part == 0)
            {
                throw new SnapshotRejectedException("a snapshot file was truncated during the transfer");
            }

            read += part;
        }

        Frame.SealChunk(frame, term, id, fileNumber, offset);
        return frame;
    }

    private async Task<SnapshotReply> CallAsync(byte[] frame, long term, TimeSpan limit, CancellationToken token)
    {
        if (currentTerm() != term)
        {
            throw new SnapshotRejectedException(
                "this node is no longer the leader, or no longer replicates to that node"
            );
        }

        var reply = await link.SendSnapshotAsync(frame, limit, token);
        return reply.Response != SnapshotResponse.Refused
            ? reply
            : throw new SnapshotRejectedException($"{to.Id} rejected the snapshot: {reply.Reason}")
            {
                LacksSpace = reply.LacksSpace,
            };
    }

    /// <summary>How many bytes of the snapshot the follower has, according to its reply.</summary>
    private static long BytesReceived(SnapshotManifest manifest, in SnapshotReply reply) =>
        reply.Response == SnapshotResponse.Continue ? manifest.BytesBefore(reply.File, reply.Offset) : manifest.Bytes;

    private sealed record Transfer(long Term)
    {
        public long Index { get; set; }

        public CancellationTokenSource Ending { get; } = new();
    }

    private sealed class SnapshotRejectedException(string message) : Exception(message)
    {
        public bool LacksSpace { get; init; }
    }

    private static partial class Log
    {
        [LoggerMessage(
            1201,
            LogLevel.Information,
            "sending {Peer} a snapshot at entry {Index}: {Bytes} bytes in {Files} files, of which it already has "
                + "{Sent} bytes"
        )]
        public static partial void Begun(ILogger logger, string peer, long index, long bytes, int files, long sent);

        [LoggerMessage(
            1202,
            LogLevel.Information,
            "{Peer} installed the snapshot at entry {Index}, {Milliseconds} ms after the transfer started"
        )]
        public static partial void Installed(ILogger logger, string peer, long index, long milliseconds);

        [LoggerMessage(1203, LogLevel.Warning, "the snapshot transfer to {Peer} was interrupted: {Reason}")]
        public static partial void Broken(ILogger logger, string peer, string reason);
    }
}
