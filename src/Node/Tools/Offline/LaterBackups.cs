using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Shared;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Reads the backups and stores that have revisions which restored rows lack, and shows their tokens, roles and issuers
/// to <see cref="RestoredAccess"/>.
/// </summary>
/// <remarks>
/// A file that is corrupt or withheld must not prevent a restore, so it only limits what is known. An outage of the
/// bucket or the disk fails the restore, because another attempt can know more.
/// </remarks>
internal sealed class LaterBackups : IDisposable
{
    /// <summary>Thousands of segments may be unusable for one reason, such as a missing key.</summary>
    private const int MaxWarnings = 8;

    /// <summary>How many files are opened at once, so that a bucket's latency is not paid for each segment.</summary>
    private const int OpenedAhead = 8;

    private readonly RowStore _store;
    private readonly IRowReader _rows;
    private readonly Incarnation _own;
    private readonly string _scratch;
    private readonly Action<string> _warn;
    private int _failures;

    /// <param name="folder">The restored rows. They stay open until this is disposed.</param>
    /// <param name="listedUpTo">The revision up to which they have all writes and all timelines.</param>
    /// <param name="replayed">The timelines of the files that have taken them further.</param>
    /// <param name="scratch">Where a full backup without an <see cref="AccessSummary"/> is unpacked.</param>
    public LaterBackups(
        string folder,
        Incarnation own,
        long listedUpTo,
        IEnumerable<Timelines> replayed,
        string scratch,
        Action<string> warn
    )
    {
        (_own, _scratch, _warn) = (own, scratch, warn);
        _store = RowStore.Open(folder);
        _rows = _store.Read();
        Access = new RestoredAccess(_rows, own.History);
        foreach (var list in replayed.Append(_rows.Timelines with { Revision = listedUpTo }))
        {
            var restored = list with { Revision = Math.Min(list.Revision, _rows.Position.Revision) };
            Access.Judged.Add(new Reach(own.History, own.Branch, restored));
        }
    }

    public RestoredAccess Access { get; }

    public void Dispose()
    {
        _rows.Dispose();
        _store.Dispose();
    }

    /// <summary>Reads the files of the restored cluster's incarnations in a location.</summary>
    /// <param name="after">When the protection of the restored rows was recorded.</param>
    /// <param name="newName">The name that a restore gives the cluster; null if it keeps its name.</param>
    public async Task ReadAsync(BackupLocation location, DateTimeOffset after, string? newName = null)
    {
        var hasCredentials = Access.Credentials.Count > 0;
        var files = await location.LaterFilesAsync(_own, needsOlder: hasCredentials);
        Access.IsIncomplete |= location.LacksLaterFiles;

        // No cluster has two first incarnations.
        var related = files
            .Where(file => file.Cluster == _own.Owner.Cluster || file.Cluster == newName)
            .Where(file => file.History == _own.History || file.Epoch > 1 || _own.Owner.Epoch > 1)
            .Select(file => IsOfUnnamedBranch(file) ? file with { Branch = "unnamed" } : file);
        foreach (var incarnation in related.GroupBy(file => file.History).OrderBy(one => one.Key != _own.History))
        {
            if (!hasCredentials || TryReadIncarnation(incarnation.Key, [.. incarnation]))
            {
                FindNewest(incarnation.Where(file => file.CreatedAt > (Access.Newest?.CreatedAt ?? after)));
            }
        }
    }

    /// <summary>Reads the rows of a node that is stopped.</summary>
    public void ReadStore(SurvivingStore store, string history)
    {
        try
        {
            var summary = RowStore.Inspect(store.Folder, AccessSummary.Of);
            var reach = new Reach(history, Branch: null, new Timelines(summary.Timelines, summary.Revision));
            if (!IsOfAnotherCluster(reach.Timelines) && !Access.Judged.Has(reach, summary.Revision))
            {
                Judge(summary, reach);
                Access.KnowUpTo(history, summary.Revision, UnixTime.FromMicroseconds(summary.Time));
            }
        }
        catch (StorageException failed)
        {
            if (Access.Credentials.Count > 0 && store.Position.Revision > _rows.Position.Revision)
            {
                Access.IsIncomplete = true;
                _warn($"REVOKED TOKENS MAY WORK AGAIN: {store.Folder} has later rows, but {failed.Reason}");
            }
        }
    }

    /// <returns>False if it turns out to be of another cluster with the same name.</returns>
    private bool TryReadIncarnation(string history, List<LaterFile> files)
    {
        files.RemoveAll(file => IsOfAnotherCluster(file.Timelines.Value));
        var hasNews = history == _own.History || !files.TrueForAll(IsJudged);

        // The newest full backup shows all that the earlier ones of its branch do. The changes of a known incarnation
        // come first, because they are more exact. Whether another one is related, only a full backup may show.
        var fulls = files.Where(file => file.Since is null).OrderByDescending(file => file.Revision).ToList();
        if (!Access.Judged.HasAnyOf(history) && !TryReadFulls(fulls))
        {
            return false;
        }

        var increments = files.Where(file => file.Since is not null).OrderBy(file => (file.Since, -file.Revision));
        var afterGap = ReadIncrements(increments);
        _ = TryReadFulls(fulls);
        afterGap.ForEach(one => TryContinue(one.Reach, one.Since));

        foreach (var file in files.Where(file => hasNews && IsJudged(file)))
        {
            // An idle cluster makes files that add no revision, and they show that nothing was revoked until then.
            Access.KnowUpTo(history, file.Revision, file.CreatedAt);
        }

        if (files.Where(file => !IsJudged(file)).Max(file => (long?)file.Revision) is { } last)
        {
            Access.IsIncomplete = true;
            _warn($"REVOKED TOKENS MAY WORK AGAIN: some revisions up to {last} of {history} can't be read");
        }

        return true;
    }

    /// <summary>Reads the full backups that are not judged yet, and empties their list.</summary>
    /// <returns>False if they are of another cluster.</returns>
    private bool TryReadFulls(List<LaterFile> fulls)
    {
        foreach (var file in fulls.Where(file => !IsJudged(file)))
        {
            if (Try(() => SummaryOf(file.Input)) is { } summary)
            {
                var reach = file.ReachWith(new Timelines(summary.Timelines, summary.Revision));
                if (!IsOfAnotherCluster(reach.Timelines))
                {
                    Judge(summary, reach);
                }
                else if (!Access.Judged.HasAnyOf(file.History))
                {
                    return false;
                }
            }
        }

        fulls.Clear();
        return true;
    }

    /// <returns>Those that were read, but that no judged revision leads to.</returns>
    private List<(Reach Reach, long Since)> ReadIncrements(IEnumerable<LaterFile> files)
    {
        List<(Reach, long)> afterGap = [];
        foreach (var some in files.Where(file => !IsJudged(file)).Chunk(OpenedAhead))
        {
            var streams = Array.ConvertAll(some, file => Try(file.Input.OpenStream));
            try
            {
                foreach (var (file, stream) in some.Zip(streams).Where(one => one.Second is not null))
                {
                    if (!IsJudged(file) && Try(() => ReadIncrement(file, stream!)) is { } header)
                    {
                        var (reach, since) = (file.ReachWith(header.Timelines), file.Since!.Value);
                        if (!TryContinue(reach, since))
                        {
                            afterGap.Add((reach, since));
                        }
                    }
                }
            }
            finally
            {
                Array.ForEach(streams, stream => stream?.Dispose());
            }
        }

        return afterGap;
    }

    private BackupHeader ReadIncrement(LaterFile file, Stream stream)
    {
        using var reader = file.Input.Open(stream);
        var reach = file.ReachWith(reader.Header.Timelines);
        var shared = Access.Judged.SharedWith(reach);
        new IncrementReplay(reader, target: null) { OnSystemChange = one => Judge(one, reach, shared) }.Run();
        return reader.Header;
    }

    private bool TryContinue(Reach increment, long since)
    {
        var continues = Access.Judged.Has(increment, since);
        if (continues)
        {
            Access.Judged.Add(increment);
        }

        return continues;
    }

    private void Judge(AccessSummary summary, Reach reach)
    {
        var shared = Access.Judged.SharedWith(reach);
        var present = summary.Rows.Select(row => (row.Table, Encoding.UTF8.GetString(row.Key))).ToHashSet();
        var gone =
            from own in Access.Credentials
            where own.Row.Created <= summary.Revision && !present.Contains((own.Table, own.Name))
            select new SystemChange(summary.Revision, summary.Time, own.Table, own.Row.Key.ToArray(), 0, null);
        foreach (var change in summary.Rows.Concat(gone))
        {
            Judge(change, reach, shared);
        }

        Access.Judged.Add(reach);
    }

    /// <param name="shared">The last revision of its file that is judged already.</param>
    private void Judge(SystemChange change, Reach file, long shared)
    {
        if (change.Revision > shared && !(Access.Find(change) is { } own && IsPast(change, file, own.Row)))
        {
            Access.Add(change, file.History);
        }
    }

    /// <summary>Whether the restored rows have had that version too, or have created their row after it.</summary>
    private bool IsPast(SystemChange change, Reach file, Row own)
    {
        var at = Math.Clamp(change.Revision, _rows.OldestRevision, _rows.Position.Revision);
        var isOwn =
            change.Value is not null
            && !DiffersAt(change.Revision, file.Timelines)
            && _rows.Get(change.Table, change.Key, at) is { } then
            && then.Revision == change.Revision
            && then.Value.Span.SequenceEqual(change.Value);
        return isOwn || (StampFrom(own.Created) is var made && made.Revision == own.Created && change.Time < made.Time);
    }

    private bool IsJudged(LaterFile file) => Access.Judged.Has(file.ReachWith(file.Timelines.Value), file.Revision);

    /// <summary>Whether some rows don't even share their first revision with the restored ones.</summary>
    private bool IsOfAnotherCluster(Timelines other) => DiffersAt(1, other);

    /// <summary>Whether the restored rows and others are known to have a revision in different timelines.</summary>
    private bool DiffersAt(long revision, Timelines other) =>
        (_rows.Timelines.At(revision).Timeline, other.At(revision).Timeline)
            is (not 0 and var own, not 0 and var theirs)
        && own != theirs;

    /// <summary>
    /// Whether the restored history was not at a file's revision at its time. Nothing else tells the files of a
    /// rolled-back cluster apart if their headers list no timelines.
    /// </summary>
    private bool IsOfUnnamedBranch(LaterFile file)
    {
        if (file.History != _own.History || file.HistoryTime is not { } time)
        {
            return false;
        }

        var last = StampFrom(Math.Min(file.Revision, _rows.Position.Revision));
        return (last.Revision <= file.Revision && last.Time > time)
            || (file.Revision < _rows.Position.Revision && time > StampFrom(file.Revision + 1).Time);
    }

    /// <summary>The first transaction from a revision on that the restored change log still has.</summary>
    private (long Revision, long Time) StampFrom(long revision)
    {
        using var log = _rows.Changes(new ChangePosition(Math.Max(revision, _rows.OldestRevision)));
        log.ShowsRanges = true;
        return log.NextTransaction() ? (log.Revision, log.Time) : (_rows.Position.Revision + 1, _rows.Position.Time);
    }

    /// <summary>Takes the header of the newest readable file, which says how its node was protected.</summary>
    private void FindNewest(IEnumerable<LaterFile> files)
    {
        foreach (var file in files.OrderByDescending(file => file.CreatedAt).Take(MaxWarnings))
        {
            if (Try(file.Input.ReadHeader) is { } header && !IsOfAnotherCluster(header.Timelines))
            {
                Access.Newest = header;
                return;
            }
        }
    }

    private AccessSummary SummaryOf(BackupInput full)
    {
        using (var reader = full.Open())
        {
            if (AccessSummary.Read(reader) is { } summary)
            {
                return summary;
            }
        }

        _warn($"unpacking {full.Name} for a moment, because it does not list its tokens");
        try
        {
            return Unpack(full, _scratch);
        }
        catch (Exception failed) when (BackupCommand.IsDiskFull(failed))
        {
            _warn($"the disk of {_scratch} is too small for that: trying the temporary directory");
            return Unpack(full, Path.Combine(Path.GetTempPath(), $"raftcluster-later-{Guid.NewGuid():n}"));
        }
    }

    private static AccessSummary Unpack(BackupInput full, string folder)
    {
        using var unfinished = new UnfinishedFolder(folder, existed: false);
        LocalDisk.Instance.CreateFolder(folder);
        PrivateFolder.TryRestrictToOwner(folder);
        new BackupChain([full], target: default) { SkipsLeaderlessRows = true }.Assemble(folder);
        return RowStore.Inspect(folder, AccessSummary.Of);
    }

    /// <returns>Null if the file is unusable.</returns>
    private T? Try<T>(Func<T> read)
        where T : class
    {
        try
        {
            return read();
        }
        catch (Exception failed) when (LaterFile.IsFaultOfFile(failed))
        {
            if (++_failures <= MaxWarnings)
            {
                _warn($"a later file can't be searched for revocations: {failed.Message}");
            }

            return null;
        }
    }
}
