using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Node.Tools.LogTool;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>An entry that a recovery leaves out.</summary>
/// <param name="Content">Its transactions, in a few words.</param>
/// <param name="WasApplied">Whether some node has applied it, so that it may have been acknowledged.</param>
/// <param name="Revisions">How many revisions stay in its place, without changes.</param>
/// <param name="IsEstimated">Whether that number was inferred from the later entries.</param>
/// <param name="LaterFailures">How many transactions fail after it, up to the next entry that is left out.</param>
internal sealed record SkippedEntry(
    long Index,
    long Term,
    string Content,
    bool WasApplied,
    long Revisions,
    bool IsEstimated,
    long LaterFailures
)
{
    public const string Unreadable = "unreadable";
}

/// <summary>
/// Builds the rows of the recovered cluster in a scratch folder, before anything is changed: it applies the chosen
/// folder's whole log. Where that folder is damaged, it takes entries and rows from the others.
/// </summary>
/// <param name="sources">The folders of the same history, the chosen one first.</param>
internal sealed partial class RecoveryTrial(List<SurvivingFolder> sources, IReadOnlySet<long> skips) : IDisposable
{
    private readonly string _scratch = CreateScratch(sources[0].Path);

    // The revisions that have created leaderless tables, even if those were dropped again.
    private readonly HashSet<long> _leaderlessIds = [];

    /// <summary>The folder with the rows after the last entry.</summary>
    public string Rows => Path.Combine(_scratch, "rows");

    /// <summary>The folder for the replicas of the leaderless tables.</summary>
    public string Replicas => Path.Combine(_scratch, "replicas");

    /// <summary>The folder in which a later backup may be unpacked.</summary>
    public string LaterRows => Path.Combine(_scratch, "later");

    /// <summary>The folders of rows with which it began; none if the log had everything.</summary>
    public List<string> BeganWith { get; } = [];

    public List<SkippedEntry> Skipped { get; } = [];

    /// <summary>The revision after the last entry.</summary>
    public long Revision { get; private set; }

    /// <summary>The revision before the first entry that is left out; the last one if none is.</summary>
    public long BeforeSkips { get; private set; }

    /// <summary>Up to this revision, the leaderless tables are those of the old cluster.</summary>
    public long Fork { get; private set; }

    /// <summary>The leaderless tables created after <see cref="Fork"/>, whose replicas are not used.</summary>
    public List<string> EmptiedTables { get; private set; } = [];

    /// <summary>Whether those tables may have had rows. They had none if no node got past a skipped entry.</summary>
    public bool LosesLeaderlessRows =>
        EmptiedTables.Count > 0
        && sources.Exists(folder =>
            folder.AppliedIndex >= skips.Min() || new ServedTables(folder.Path).After(Fork).Count > 0
        );

    /// <summary>The last revision before the first write that is left out; the last one if none is.</summary>
    public long Unchanged => Skipped.Exists(static entry => entry.Revisions > 0) ? BeforeSkips : Revision;

    /// <summary>The revisions that have created the leaderless tables which keep their rows.</summary>
    public IReadOnlySet<long> LeaderlessTables { get; private set; } = new HashSet<long>();

    /// <summary>The changes of tokens, roles and issuers that a node has applied, and that are in no log.</summary>
    public byte[][] LostAccessChanges { get; private set; } = [];

    /// <summary>Why the operator must name other entries to skip; null if not.</summary>
    public string? Rejection { get; private set; }

    /// <summary>Whether the chosen folder can't reach these rows by itself, from its own rows and log.</summary>
    public bool ReplacesRows => skips.Count > 0 || !Chosen.Damage.IsEmpty || !BeganWith.Contains(Chosen.RowsFolder);

    private SurvivingFolder Chosen => sources[0];

    private IEnumerable<string> AllStores => sources.SelectMany(folder => folder.Stores).Select(store => store.Folder);

    /// <returns>Why too little is left for the chosen folder; null if there is enough.</returns>
    /// <exception cref="StorageException">The disk failed, or is full.</exception>
    public string? Run()
    {
        var log = new SurvivingLog(sources.SelectMany(folder => folder.Logs), Chosen.Last, skips);

        // An operator may have had rows set aside because they are wrong, so those come last.
        var stores = sources
            .SelectMany(folder => folder.Stores)
            .Where(store => log.Continues(store.Position))
            .OrderBy(store => store.IsAside)
            .ToList();
        if (stores.Count == 0 && log.Base.Index > 0)
        {
            var skip = $"{RecoverCommand.Skip} {string.Join(',', skips.Append(log.Base.Index).Order())}";
            return $"entry {log.Base.Index} is missing from all logs and all readable rows of these directories"
                + (log.IsBaseInGap ? $". To leave it out, use {skip}" : "");
        }

        stores.RemoveAll(store => skips.Any(index => index <= store.Position.Index));
        if (skips.Any(index => index > Chosen.Last.Index))
        {
            Rejection = $"there is no entry {skips.Max()}: the newest log ends at entry {Chosen.Last.Index}";
        }
        else if (stores.Count == 0 && log.Base.Index > 0)
        {
            Rejection = $"entry {skips.Min()} can't be left out: it is already applied to the rows in every directory";
        }
        else
        {
            try
            {
                Begin(log, stores);
                Finish(log);
            }
            catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
            {
                return $"its store can't be brought up to date from the logs in these directories: {damaged.Reason}";
            }
        }

        return null;
    }

    /// <summary>A folder with the rows after the last entry and after <see cref="LostAccessChanges"/>.</summary>
    public string RowsWithLostAccess()
    {
        if (LostAccessChanges is [])
        {
            return Rows;
        }

        var copy = Path.Combine(_scratch, Path.GetRandomFileName());
        Copy(Rows, copy);
        using var rows = RowStore.Open(copy);
        RevisionRaise.Apply(rows, LostAccessChanges);
        return copy;
    }

    public void Dispose() => LocalDisk.Instance.DeleteFolder(_scratch);

    // A node's start removes a folder of this name, if the command is killed.
    private static string CreateScratch(string data)
    {
        try
        {
            return Directory
                .CreateDirectory(Path.Combine(data, $"{StoreFolders.CopyPrefix}{Guid.NewGuid():N}"))
                .FullName;
        }
        catch (Exception readOnly) when (readOnly is IOException or UnauthorizedAccessException)
        {
            // A dry run also works on a folder that it can only read.
            return Directory.CreateTempSubdirectory("raftcluster-recover-").FullName;
        }
    }

    /// <summary>Fills <see cref="Rows"/> with sound rows from which the log leads on.</summary>
    private void Begin(SurvivingLog log, List<SurvivingStore> stores)
    {
        if (stores.Find(store => store.IsSound) is { } sound)
        {
            Copy(sound.Folder, Rows);
            BeganWith.Add(sound.Folder);
        }
        else if (log.Base.Index > 0)
        {
            var index = stores.Max(store => store.Position.Index);
            StoreMerge.Run([.. stores.Select(store => Advance(store, log, index)).OfType<string>()], Rows);
            BeganWith.AddRange(stores.Select(store => store.Folder));
        }
    }

    /// <summary>Returns a folder with damaged rows at a later entry; null if applying meets their damage.</summary>
    private string? Advance(SurvivingStore store, SurvivingLog log, long index)
    {
        if (store.Position.Index == index)
        {
            return store.Folder;
        }

        var copy = Path.Combine(_scratch, Path.GetRandomFileName());
        Copy(store.Folder, copy);
        try
        {
            return TryApply(copy, log, index, out _) ? copy : null;
        }
        catch (StorageException damaged) when (damaged.Fault == StorageFault.Corrupt)
        {
            return null;
        }
    }

    private void Finish(SurvivingLog log)
    {
        long[] stops = [.. skips.Order(), Chosen.Last.Index + 1];
        var isApplied = TryApply(Rows, log, stops[0] - 1, out _);
        for (var at = 0; isApplied && at < skips.Count; at++)
        {
            isApplied = TrySkip(log, stops[at], last: stops[at + 1] - 1);
        }
    }

    private void RecordResult(RowStore rows)
    {
        Revision = rows.Applied.Revision;
        LostAccessChanges = AccessJournal.ChangesAfter(rows.Applied, AllStores);
        if (skips.All(index => index > rows.Applied.Index))
        {
            Fork = BeforeSkips = Revision;
        }

        var leaderless = new TableRouter(rows).Leaderless;
        var later = leaderless.Where(table => table.Created > Fork).ToList();
        if (later.Count > 0 && rows.Applied.Index == Chosen.Last.Index)
        {
            // A replica knows a table by the revision that created it. If the nodes have served exactly these, apart
            // from dropped ones, no number has shifted, and no table can get the rows of another.
            var served = sources.SelectMany(folder => new ServedTables(folder.Path).After(Fork)).ToHashSet();
            var isUnshifted = served.IsSubsetOf(_leaderlessIds) && later.All(table => served.Contains(table.Created));
            Fork = isUnshifted ? served.Max() : Fork;
        }

        EmptiedTables = [.. later.Where(table => table.Created > Fork).Select(table => table.Name)];
        LeaderlessTables = leaderless.Select(table => table.Created).Where(id => id <= Fork).ToHashSet();
    }

    /// <summary>Applies the log up to an entry, and sets <see cref="Rejection"/> if that is not possible.</summary>
    private bool TryApply(string folder, SurvivingLog log, long last, out long failures)
    {
        var error = Apply(folder, log, last, out failures);
        Rejection = error ?? Rejection;
        return error is null;
    }

    /// <summary>Applies the log up to an entry, and counts the transactions that fail.</summary>
    /// <returns>Why an entry can't be applied; null if all were.</returns>
    private string? Apply(
        string folder,
        SurvivingLog log,
        long last,
        out long failures,
        RevisionEvidence? evidence = null
    )
    {
        failures = 0;
        using var rows = RowStore.Open(folder);
        var tables = folder == Rows && skips.Count > 0 ? new TableRouter(rows) : null;
        foreach (var entry in log.Read(rows.Applied.Index, last))
        {
            try
            {
                var payload = entry.Kind == LogEntryKind.Command ? entry.Payload : default;
                var outcomes = rows.Apply(entry.Index, entry.Term, payload);
                failures += outcomes.Count(HasFailed);
                evidence?.Add(rows, payload.Span, outcomes);
                _leaderlessIds.UnionWith(tables?.Leaderless.Select(table => table.Created) ?? []);
            }
            catch (Exception broken) when (broken is not StorageException)
            {
                return $"entry {entry.Index} ({Describe(entry)}) can't be applied: {broken.GetType().Name}: "
                    + $"{OneLine.Of(broken)}. To leave it out, use "
                    + $"{RecoverCommand.Skip} {string.Join(',', skips.Append(entry.Index).Order())}";
            }
        }

        if (folder == Rows)
        {
            RecordResult(rows);
        }

        return null;
    }

    private static bool HasFailed(Outcome outcome) =>
        outcome is Outcome.Rejected or Outcome.Failed or Outcome.Fenced or Outcome.Transacted { Succeeded: false };

    private static string Describe(LogEntry entry) =>
        entry.Payload.IsEmpty
            ? SkippedEntry.Unreadable
            : Malformed.FindError(entry) ?? EntryText.Of(entry.Payload.Span);

    /// <param name="isTemporary">Whether the copy ends with the trial, and so may link to another disk.</param>
    public static void Copy(string from, string to, bool isTemporary = false)
    {
        LocalDisk.Instance.CreateFolder(to);
        foreach (var file in Directory.GetFiles(from))
        {
            // RocksDB never changes a table file, so a hard link is as good as a copy.
            var copy = Path.Combine(to, Path.GetFileName(file));
            var isTable = Path.GetExtension(file) == ".sst";
            if (isTable && isTemporary && !OperatingSystem.IsWindows())
            {
                File.CreateSymbolicLink(copy, file);
            }
            else if (!isTable || !HardLink.TryCreate(file, copy))
            {
                File.Copy(file, copy);
                using var written = LocalDisk.Instance.Open(copy, DiskOpen.ReadWrite);
                written.Sync();
            }
        }
    }
}
