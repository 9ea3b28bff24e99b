using System.Collections.Immutable;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Snapshots;

/// <summary>
/// All that a node stores on disk, opened together: the rows, the log, the term and the vote. Opening finishes a
/// snapshot installation that a crash interrupted. If the rows or the log are damaged and there are other nodes, they
/// are set aside and the node is rebuilt from the others. A damaged vote ends the node, because no other node knows it.
/// </summary>
/// <remarks>
/// A node that may have lost what it acknowledged must not vote by its new log until it has caught up. That state must
/// survive a crash, so <see cref="RebuildState"/> stores it as a phase in the pointer file.
/// </remarks>
public sealed partial class NodeStorage : ICoreStorage, IAsyncDisposable
{
    private readonly VoteStore _votes;
    private readonly SegmentedLog _log;
    private readonly long _lastIndexAtStart;
    private readonly LogMark? _lostLogEnd;

    private NodeStorage(
        StoreFolders folders,
        ConfigurationStore configurations,
        RowStore rows,
        VoteStore votes,
        SegmentedLog log
    )
    {
        Folders = folders;
        Configurations = configurations;
        Rows = rows;
        _votes = votes;
        _log = log;
        _lastIndexAtStart = log.LastIndex;
        _lostLogEnd = folders.Pointer.HasAside ? folders.Aside.ReadEnd() : null;
    }

    public RowStore Rows { get; }

    /// <summary>Why the node is being rebuilt from the others; null when it is not.</summary>
    public string? RebuildReason => Folders.Pointer.IsRebuilding ? Folders.Pointer.Reason : null;

    /// <summary>
    /// Whether its folder was empty and it has not caught up since: it may be an old node that lost its disk.
    /// </summary>
    public bool IsNew => Folders.Pointer.Phase == RebuildPhase.New;

    /// <summary>The name of the folder, in the data folder, that holds the rows now.</summary>
    public string RowsFolder => Folders.Pointer.Folder;

    /// <summary>
    /// The folders of the rows. Its <c>Pointer</c> is a small file that names the current one, the snapshot that it
    /// came from, and the phase of a rebuild.
    /// </summary>
    internal StoreFolders Folders { get; }

    internal ConfigurationStore Configurations { get; }

    /// <summary>The file that identifies the cluster's first write, by which nodes tell histories apart.</summary>
    internal FirstWrite FirstWrite { get; private init; } = null!;

    /// <summary>The file that records a committed index, which the rows may lose in a crash.</summary>
    internal CommitMarker CommitMarker { get; private init; } = null!;

    /// <summary>
    /// The last index that was known to be committed before this start, from the file of <see cref="CommitMarker"/>.
    /// </summary>
    internal long CommittedBeforeStart { get; private init; }

    internal IRaftLog Log => _log;

    internal IVoteStore Votes => _votes;

    IRaftLog ICoreStorage.Log => _log;

    IVoteStore ICoreStorage.Votes => _votes;

    ConfigurationStore ICoreStorage.Configurations => Configurations;

    AppliedPosition ICoreStorage.Applied => Rows.Applied;

    LogMark? ICoreStorage.LostLogEnd => _lostLogEnd;

    bool ICoreStorage.IsDrained
    {
        get => Folders.Drain.IsSet;
        set => Folders.Drain.Set(value);
    }

    void ICoreStorage.EndRebuild() => Folders.EndRebuild();

    /// <summary>Opens a data folder, or initializes a new one.</summary>
    /// <param name="data">The folder; the caller has it locked.</param>
    /// <param name="initial">
    /// The initial members of the cluster, for a node that knows no later ones. It may be rebuilt from them.
    /// </param>
    /// <param name="rebuild">Whether to set aside what is there, as if it were damaged.</param>
    /// <param name="segmentBytes">The size of the log's segment files. The log is compacted in whole files.</param>
    /// <param name="stop">
    /// Ends the process with an <see cref="ExitCode"/> and a line; <see cref="FailStop.Now"/> when null.
    /// </param>
    /// <param name="warn">Receives a whole sentence about what was found damaged, and where it was set aside.</param>
    /// <param name="synced">
    /// Called with the duration of each sync of the log, and the bytes written since the previous one.
    /// </param>
    /// <exception cref="StorageException">The rows can't be opened, for another reason than damage.</exception>
    /// <exception cref="LogFailedException"><paramref name="stop"/> returned.</exception>
    public static async Task<NodeStorage> OpenAsync(
        string data,
        ImmutableArray<Member> initial,
        bool rebuild = false,
        int segmentBytes = 64 << 20,
        Action<int, string>? stop = null,
        Action<string>? warn = null,
        Action<TimeSpan, long>? synced = null
    )
    {
        stop ??= FailStop.Now;
        try
        {
            var folders = StoreFolders.Open(LocalDisk.Instance, data);
            var options = new SegmentedLogOptions
            {
                SegmentBytes = segmentBytes,
                Synced = synced,
                // The sync marker is a file that records how far the log was synced, and so reveals a log that has lost
                // its end. During a rebuild, a short log is expected.
                SyncMarker = new SyncMarker(LocalDisk.Instance, data, applies: () => folders.Pointer.UsesSyncMarker),
            };
            var configurations = ConfigurationStore.Open(LocalDisk.Instance, data, stop);
            // This has no effect if the folder has a configuration already.
            configurations.Initialize(ConfigurationAt.Initial(initial));
            var hasOthers = HasOthers(configurations);
            RecordPossibleLoss(folders, configurations, initial, isRebuildRequested: rebuild, warn);
            LogMark? end = null;
            if (folders.Pointer is { Phase: RebuildPhase.DamageRecorded, Reason: var reason })
            {
                if (await RowReplay.TryReplaceAsync(folders, data, options with { SyncMarker = null }))
                {
                    warn?.Invoke($"this node has rebuilt its rows from its log: {reason}");
                }
                else
                {
                    end = BeginRebuild(folders, configurations, reason, trustsLog: true);
                }
            }

            // At most two attempts: if the first finds damage, the second sets the data aside and opens empty stores.
            for (var mayRebuild = hasOthers; ; mayRebuild = false)
            {
                var logFolder = Path.Combine(data, LogFolder.Name);

                // A rebuild has begun, now or before a crash, and the old data is not set aside yet.
                if (folders.Pointer.Phase == RebuildPhase.Clearing)
                {
                    LocalDisk.Instance.CreateFolder(logFolder);
                    var aside = folders.SetAside(logFolder, end);
                    warn?.Invoke(
                        $"this node is reset, to be rebuilt from the other nodes: {folders.Pointer.Reason}; its old "
                            + $"Raft log was moved to {PinnedDirectory.Describe(aside)}"
                    );
                }

                var former = folders is { Pointer.Phase: RebuildPhase.None, Aside.HasVote: true }
                    ? folders.Pointer
                    : null;
                options = options with { FirstSequence = folders.Undo.FirstSequence };
                try
                {
                    return await OpenStoresAsync(folders, configurations, logFolder, options, stop, mayRebuild);
                }
                catch (DamageException damage)
                {
                    // This switches to an empty folder for the rows, and starts the phase Clearing.
                    end = BeginRebuild(folders, configurations, damage.Message, damage.TrustsLog);
                    if (former is not null)
                    {
                        folders.Undo.Allow(former);
                    }
                }
            }
        }
        catch (Exception failed) when (failed is DiskException or LogDamageException)
        {
            throw LogFaults.Stop(stop, failed);
        }
    }

    /// <summary>Stores the configuration in the data folder of a node that joins a cluster.</summary>
    /// <param name="stop">Ends the process when the disk fails; <see cref="FailStop.Now"/> when null.</param>
    public static void Join(string data, ConfigurationAt committed, Action<int, string>? stop = null)
    {
        stop ??= FailStop.Now;
        try
        {
            LocalDisk.Instance.CreateFolder(data);
            ConfigurationStore.Open(LocalDisk.Instance, data, stop).StoreCommitted(committed);
        }
        catch (Exception failed) when (failed is DiskException or LogDamageException)
        {
            throw LogFaults.Stop(stop, failed);
        }
    }

    /// <summary>The voters that the node of a closed data directory last knew; null if they can't be read.</summary>
    public static IReadOnlyList<Member>? VotersIn(string data)
    {
        try
        {
            var last = ConfigurationStore.Open(LocalDisk.Instance, data, FailStop.Now).Last;
            return last?.Configuration.Voters.Select(voter => voter.Member).ToList();
        }
        catch (Exception failed) when (failed is DiskException or LogDamageException)
        {
            // Opening the directory reports it.
            return null;
        }
    }

    /// <summary>The configuration in effect at the last applied entry, which is certainly committed.</summary>
    public ConfigurationAt Committed => Configurations.NewestUpTo(_log, Rows.Applied.Index);

    /// <summary>The newest configuration in this node's log.</summary>
    public ConfigurationAt Newest => Configurations.Newest(_log);

    public async ValueTask DisposeAsync()
    {
        await _log.DisposeAsync();
        _votes.Dispose();
        try
        {
            Rows.Dispose();
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
        {
            RecordDamage(damaged.Message);
            throw;
        }
    }

    /// <summary>
    /// Whether the log has writes from before this start that the rows lack. A crash loses the newest rows, and the
    /// node applies their entries again only when a leader has confirmed them.
    /// </summary>
    public bool LacksEarlierWrites()
    {
        for (var index = Math.Min(_lastIndexAtStart, _log.LastIndex); index > Rows.Applied.Index; index--)
        {
            if (_log.Read(index, index, maximumBytes: 0) is [{ Kind: LogEntryKind.Command }])
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Starts a rebuild. Returns the last entry that the node can have acknowledged, if it knows.</summary>
    private static LogMark? BeginRebuild(
        StoreFolders folders,
        ConfigurationStore configurations,
        string reason,
        bool trustsLog
    )
    {
        // The commit marker may be a second old, and the rows may be unreadable.
        var rows = RowReplay.PositionOf(folders.Current);
        var marked = new CommitMarker(LocalDisk.Instance, folders.Data).Read() ?? default;
        configurations.KeepCommitted(
            [marked, (rows.Index, rows.Term)],
            new ConfigurationMarker(LocalDisk.Instance, folders.Data)
        );

        // The log is behind the rows if a crash has interrupted the installation of a snapshot.
        var installed = new LogMark(folders.Pointer.Term, folders.Pointer.Index);
        var end = trustsLog && folders.Pointer.HasOwnLog ? folders.Aside.FindEnd()?.Join(installed) : null;
        folders.BeginRebuild(reason);
        return end;
    }

    /// <summary>
    /// Records on disk why this node may lack data that it once acknowledged: an empty folder, an operator's request,
    /// or a missing log.
    /// </summary>
    private static void RecordPossibleLoss(
        StoreFolders folders,
        ConfigurationStore configurations,
        ImmutableArray<Member> initial,
        bool isRebuildRequested,
        Action<string>? warn
    )
    {
        var (data, hasOthers) = (folders.Data, HasOthers(configurations));
        if (folders.WasEmpty && hasOthers)
        {
            folders.State.OnEmptyDirectory();
        }
        else if (isRebuildRequested && hasOthers)
        {
            folders.BeginRebuild("an operator asked for it");

            // The other nodes also replace a list of members that was lost.
            new ConfigurationMarker(LocalDisk.Instance, data).Write(index: 0, checkedTerm: 0);
            configurations.Unbind(ConfigurationAt.Initial(initial));
        }
        else if (folders.LacksLog)
        {
            if (!hasOthers)
            {
                // A single node has no other node to get the lost entries from.
                throw new LogGoneException(data);
            }

            folders.State.OnLogMissing(LogGoneException.Describe(data));
        }
        else if (folders.Undo.TryRun())
        {
            warn?.Invoke("this node was not rebuilt by another node, so it checks its own rows and Raft log again");
        }
        else if (folders.Pointer.HasAside && !folders.Aside.HasLogAndVote)
        {
            folders.Undo.Forbid();
            folders.Aside.ForgetEnd();
        }
        else if (folders.State.HasLogAgain())
        {
            // The original log is back, as when its disk was not mounted at the last start.
            folders.State.OnLogReturned();
            warn?.Invoke(
                "the Raft log that was missing at an earlier start is back, so this node is a full member again"
            );
        }
    }
}
