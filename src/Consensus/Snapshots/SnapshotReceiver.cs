using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>Receives a leader's snapshot in chunks, and has it installed when it is complete.</summary>
/// <param name="currentTerm">This node's term: an older leader is rejected.</param>
/// <param name="hasReached">Whether this node has reached a position without the snapshot.</param>
/// <param name="install">Replaces the rows with the received snapshot. Returns why it can't, or null.</param>
/// <param name="stop">Ends the process when the disk fails.</param>
internal sealed partial class SnapshotReceiver(
    StoreFolders folders,
    Func<long> currentTerm,
    Func<LogPosition, bool> hasReached,
    Func<IncomingSnapshot, Task<string?>> install,
    Action<int, string> stop,
    ConsensusMeasures measures,
    ILogger logger
) : IAsyncDisposable
{
    private readonly AsyncLock _mutex = new();
    private int _loggedTenths;
    private bool _lacksSpace;

    /// <summary>Measures the free disk space; null when it is not monitored.</summary>
    public Func<DiskSpace>? DiskSpace { private get; init; }

    /// <summary>The progress of the snapshot that is being received; null for none.</summary>
    public SnapshotProgress? Progress { get; private set; }

    /// <summary>Handles one frame of the snapshot channel.</summary>
    /// <exception cref="InvalidDataException">The frame is invalid, or was corrupted in transit.</exception>
    public async ValueTask<byte[]> RespondAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken token)
    {
        using var permit = await _mutex.AcquireAsync(token);
        try
        {
            return Frame.SnapshotReply(
                kind switch
                {
                    FrameKind.SnapshotBegin => Begin(body.Span),
                    FrameKind.SnapshotChunk => ReceiveChunk(Frame.ReadChunk(body)),
                    FrameKind.SnapshotInstall => await InstallAsync(body),
                    _ => throw new InvalidDataException($"unexpected {kind} frame on the snapshot connection"),
                }
            );
        }
        // A full disk only ends the transfer. Any other disk error, and a full disk during the installation, ends the
        // process.
        catch (DiskException full) when (full.IsFull && kind != FrameKind.SnapshotInstall)
        {
            return Frame.SnapshotReply(Discard(full));
        }
        catch (DiskException failed)
        {
            throw Stop(failed);
        }
    }

    /// <summary>Waits until nothing is being received or installed, and keeps the lock for good.</summary>
    public async ValueTask DisposeAsync() => await _mutex.AcquireAsync();

    private SnapshotReply Begin(ReadOnlySpan<byte> body)
    {
        // The body is the leader's term, followed by the manifest.
        var term = SpanReader.OfUntrusted(body).I64();
        if (term < currentTerm())
        {
            return Reject($"term {term} has ended");
        }

        var manifest = SnapshotManifest.Decode(body[sizeof(long)..]);
        if (hasReached(new LogPosition(manifest.Position.Index, manifest.Position.Term)))
        {
            // This node does not need the snapshot, so the leader can continue with entries.
            return Reply(SnapshotResponse.Installed);
        }

        var incoming = folders.Receive(manifest);
        if (CheckSpace(manifest.Bytes - incoming.Received) is { } full)
        {
            folders.DiscardIncoming();
            Progress = new SnapshotProgress(manifest.Position.Index, Sent: 0, manifest.Bytes) { LacksSpace = true };
            // In a rejection, the file number carries a code for the reason.
            return Reject(full) with { File = SnapshotReply.NoSpace };
        }

        Log.Begun(logger, manifest.Position.Index, manifest.Bytes, incoming.Received);
        _loggedTenths = 0;
        UpdateProgress(incoming);
        return RequestNext(incoming);
    }

    /// <summary>Checks the free space. The old rows stay until the new ones are complete, so both must fit.</summary>
    /// <returns>Why the missing bytes don't fit; null if they do, or if the disk is not monitored.</returns>
    private string? CheckSpace(long missing)
    {
        var space = DiskSpace?.Invoke();
        var lacked = _lacksSpace;
        // The margin stays free for the node's own writes.
        var needed = missing + (space?.Margin ?? 0);
        _lacksSpace = missing > 0 && space?.Free < needed;
        if (!_lacksSpace)
        {
            return null;
        }

        var why =
            $"its disk has no space for the snapshot: it has {space!.Free >> 20} MiB left, and needs "
            + $"{(needed >> 20) + 1} MiB in addition to its current data; give it more space, or stop it and "
            + "start it with an empty data directory";
        // The leader keeps retrying, so log only the first time.
        if (!lacked)
        {
            Log.NoRoom(logger, why);
        }

        return why;
    }

    private SnapshotReply ReceiveChunk(SnapshotChunk chunk)
    {
        if (Rejection(chunk.Term, chunk.Id) is { } rejection)
        {
            return Reject(rejection);
        }

        var incoming = folders.Incoming!;
        if (!incoming.IsComplete && chunk.File == incoming.File && chunk.Offset == incoming.Offset)
        {
            incoming.Append(chunk.Bytes.Span);
            UpdateProgress(incoming);
        }

        // Any other chunk was sent before an interruption. The response names the next position in either case.
        return RequestNext(incoming);
    }

    private async Task<SnapshotReply> InstallAsync(ReadOnlyMemory<byte> body)
    {
        var (term, id) = Read(body.Span);
        if (Rejection(term, id) is { } rejection)
        {
            return Reject(rejection);
        }

        var incoming = folders.Incoming!;
        if (!incoming.IsComplete)
        {
            return RequestNext(incoming);
        }

        var error = await install(incoming);
        Progress = null;
        if (error is null)
        {
            measures.SnapshotsInstalled.Add();
            return Reply(SnapshotResponse.Installed);
        }

        measures.SnapshotsInvalid.Add();
        Log.Unfit(logger, incoming.Manifest.Position.Index, error);
        folders.DiscardIncoming();
        return Reject(error);

        static (long Term, UInt128 Id) Read(ReadOnlySpan<byte> body)
        {
            var reader = SpanReader.OfUntrusted(body);
            return (reader.I64(), new UInt128(reader.U64BigEndian(), reader.U64BigEndian()));
        }
    }

    /// <summary>
    /// Discards the partial snapshot on a full disk, because the node's own writes need the space more.
    /// </summary>
    private SnapshotReply Discard(DiskException full)
    {
        try
        {
            folders.DiscardIncoming();
            Progress = Progress is { } begun ? begun with { Sent = 0, LacksSpace = true } : null;
            return Reject(full.Message);
        }
        catch (DiskException failed)
        {
            throw Stop(failed);
        }
    }

    private DiskException Stop(DiskException failed)
    {
        stop(LogFaults.CodeOf(failed), $"receiving a snapshot failed: {failed.Message}");
        return failed;
    }

    /// <summary>Why a frame does not belong to the current transfer; null if it does.</summary>
    private string? Rejection(long term, UInt128 id)
    {
        if (term < currentTerm())
        {
            return $"term {term} has ended";
        }

        if (folders.Incoming?.Manifest.Id != id)
        {
            return "no transfer of that snapshot is in progress on this node";
        }

        return null;
    }

    private void UpdateProgress(IncomingSnapshot incoming)
    {
        var received = incoming.Received;
        var total = incoming.Manifest.Bytes;
        Progress = new SnapshotProgress(incoming.Manifest.Position.Index, received, total);
        // Log once for each tenth of the snapshot.
        var tenths = total == 0 ? 10 : (int)(received * 10 / total);
        if (tenths > _loggedTenths)
        {
            _loggedTenths = tenths;
            Log.Progress(logger, incoming.Manifest.Position.Index, tenths * 10, received, total);
        }
    }

    private SnapshotReply RequestNext(IncomingSnapshot incoming) =>
        incoming.IsComplete
            ? Reply(SnapshotResponse.Complete)
            : new SnapshotReply(currentTerm(), SnapshotResponse.Continue, incoming.File, incoming.Offset, Reason: "");

    private SnapshotReply Reply(SnapshotResponse response) =>
        new(currentTerm(), response, File: 0, Offset: 0, Reason: "");

    private SnapshotReply Reject(string reason) =>
        new(currentTerm(), SnapshotResponse.Refused, File: 0, Offset: 0, reason);

    private static partial class Log
    {
        [LoggerMessage(
            1211,
            LogLevel.Information,
            "receiving a snapshot at entry {Index}: {Bytes} bytes, of which {Received} were already received"
        )]
        public static partial void Begun(ILogger logger, long index, long bytes, long received);

        [LoggerMessage(
            1212,
            LogLevel.Information,
            "received {Percent} % of the snapshot at entry {Index}: {Received} of {Total} bytes"
        )]
        public static partial void Progress(ILogger logger, long index, int percent, long received, long total);

        [LoggerMessage(1213, LogLevel.Warning, "the snapshot at entry {Index} can't be used: {Reason}")]
        public static partial void Unfit(ILogger logger, long index, string reason);

        [LoggerMessage(1214, LogLevel.Warning, "this node can't catch up: {Reason}")]
        public static partial void NoRoom(ILogger logger, string reason);
    }
}
