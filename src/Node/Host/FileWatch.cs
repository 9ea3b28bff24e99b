using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Host;

/// <summary>
/// Checks each second, and as the node stops, that the next start would find the files that the node has open. It
/// repairs what memory still has, and exits if a directory was replaced.
/// </summary>
/// <remarks>
/// It only limits how long writes go to lost files. <see cref="PinnedDirectory"/> protects what has taken their place.
/// </remarks>
internal sealed partial class FileWatch : IAsyncDisposable
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);

    // The repair takes a second, which no scrape would see. But the job that deleted the files will run again.
    private static readonly TimeSpan _alertTime = TimeSpan.FromHours(1);

    private readonly DataFolder _data;
    private readonly NodeStorage _storage;
    private readonly Func<ILoggedStore?> _leaderless;
    private readonly ConsensusMeasures _measures;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly BackgroundLoops _loops = new();
    private readonly HashSet<string> _reported = [];
    private readonly TaskCompletionSource _fileIsBack = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _lostAt;

    // The files that a node has given up while it waits for a rebuild: at the start, and at the last check.
    private string? _givenUp;
    private string? _lastSeen;

    /// <param name="leaderless">Returns the store of leaderless tables; null until there is one.</param>
    public FileWatch(
        DataFolder data,
        NodeStorage storage,
        Func<ILoggedStore?> leaderless,
        ConsensusMeasures measures,
        TimeProvider time,
        ILogger log
    )
    {
        (_data, _storage, _leaderless, _measures, _time, _log) = (data, storage, leaderless, measures, time, log);
        Try(ListGivenUpFiles);

        // A hung disk blocks the thread, so it is not one of the pool's.
        _loops.Start("file watch", OnFailure.Restart, token => OwnThread.RunAsync(Run, token));
    }

    /// <summary>Completes when somebody has changed the files that a node without a leader has given up.</summary>
    public Task FileIsBack => _fileIsBack.Task;

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    private static void ExitIf(bool isDisplaced, string path)
    {
        if (isDisplaced)
        {
            // Only on Linux do the node's paths keep leading to the directory that it has opened.
            var advice = OperatingSystem.IsLinux()
                ? "The node has not changed what is there now. Check that it is the right data"
                : "The node may have overwritten files that are there now. Check the data (docs/operate/damage.md)";
            FailStop.Now(
                ExitCode.DataFolder,
                $"the directory {path} was mounted over, moved or deleted while the node was using it. {advice}, "
                    + "and start the node again"
            );
        }
    }

    /// <summary>Creates a log's directory again, or exits, because no start would find any further write.</summary>
    private static void Recreate(PinnedDirectory directory)
    {
        try
        {
            // .NET resolves ".." in a symbolic link as text, so it needs the parent's real path.
            using var parent = new PinnedDirectory(Path.GetDirectoryName(directory.Source)!);
            var path = Path.Combine(TargetOf(parent.Path), Path.GetFileName(directory.Source));
            LocalDisk.Instance.CreateFolder(TargetOf(path));
            directory.Reopen();
        }
        catch (IOException failed)
        {
            FailStop.Now(
                ExitCode.Disk,
                $"the directory {directory.Name} is gone, and can't be created again: {OneLine.Of(failed)}"
            );
        }

        static string TargetOf(string path) =>
            new FileInfo(path) is { LinkTarget: not null } link
                ? link.ResolveLinkTarget(returnFinalTarget: true)!.FullName
                : path;
    }

    private void Run()
    {
        for (var isLast = false; !isLast; )
        {
            isLast = _loops.Token.WaitHandle.WaitOne(_period);
            Check(_leaderless() is { } other ? [_storage, other] : [_storage]);
        }
    }

    private void Check(ILoggedStore[] stores)
    {
        ExitIf(_data.IsDisplaced, _data.Path);
        foreach (var store in stores)
        {
            ExitIf(store.AreRowsDisplaced, store.RowsPath);
            ExitIf(store.Log.Location.State == PathState.Replaced, store.Log.Location.Name);
        }

        if (_measures.LostLog is not null && _time.GetElapsedTime(_lostAt) > _alertTime)
        {
            _measures.LostLog = null;
            _reported.Clear();
        }

        Try(ListGivenUpFiles);
        Array.ForEach(stores, store => Try(() => RepairLog(store)));
        Try(() =>
        {
            _storage.RestoreSmallFiles(file => LogRestored(_log, file));
            if (_data.RestoreIdentity())
            {
                LogRestored(_log, DataFolder.IdentityName);
            }
        });
    }

    private void ListGivenUpFiles()
    {
        var files = _storage.Folders.Undo.ListFiles();
        _givenUp ??= files;

        // Two equal listings show that the copying has ended, unless it merely pauses.
        if (files is not null && files != _givenUp && files == _lastSeen && _storage.Folders.Undo.IsLogWhole())
        {
            _fileIsBack.TrySetResult();
        }

        _lastSeen = files;
    }

    /// <summary>Replaces lost segments by the flushed rows. Entries that are not applied yet take another call.</summary>
    private void RepairLog(ILoggedStore store)
    {
        var log = store.Log;
        if (log.Location.State == PathState.Missing)
        {
            store.Flush();
            Recreate(log.Location);
        }

        while (log.FindLostSegment() is { } lost)
        {
            _lostAt = _time.GetTimestamp();
            _measures.LostLog =
                $"{lost.Path} was deleted, replaced or truncated by another program, or its log is corrupt";
            if (_reported.Add(lost.Path))
            {
                LogLost(_log, _measures.LostLog);
            }

            // Also before a new segment is created, because the node exits if that fails.
            store.Flush();
            if (!lost.IsActive)
            {
                store.DropLogThrough(lost.LastIndex);
                return;
            }

            log.RollAsync().GetAwaiter().GetResult();
        }
    }

    private void Try(Action check)
    {
        try
        {
            check();
        }
        catch (Exception failed) when (failed is IOException or StorageException or LogFailedException)
        {
            // The next check tries again. If the disk fails for good, the next write stops the node.
            var reason = OneLine.Of(failed);
            _lostAt = _time.GetTimestamp();
            _measures.LostLog ??= $"its files can't be checked or repaired: {reason}";
            if (_reported.Add(reason))
            {
                LogFailed(_log, reason);
            }
        }
    }

    [LoggerMessage(1247, LogLevel.Warning, "the file {File} was missing or changed, and is restored from memory")]
    private static partial void LogRestored(ILogger log, string file);

    [LoggerMessage(
        1249,
        LogLevel.Error,
        "{What}. It is part of a write-ahead log. The node flushes its rows, and continues without it"
    )]
    private static partial void LogLost(ILogger log, string what);

    [LoggerMessage(1258, LogLevel.Warning, "can't check or repair its files: {Reason}")]
    private static partial void LogFailed(ILogger log, string reason);
}
