using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Reads the backups of one incarnation that follow a restore's target or a fork, to show <see cref="RestoredAccess"/>
/// the later tokens, roles and issuers. It reads the incremental backups and segments, and crosses their gaps by the
/// newest full backup.
/// </summary>
/// <remarks>
/// A file that is corrupt or withheld must not prevent a restore, so it only limits what is known. An outage of the
/// bucket or the disk fails the restore, because another attempt can know more.
/// </remarks>
/// <param name="incarnation">The name of another incarnation; null for the one that is restored.</param>
/// <param name="scratch">Where a full backup is unpacked for a moment.</param>
internal sealed class LaterBackups(
    RestoredAccess access,
    string? incarnation,
    List<LaterFile> files,
    string scratch,
    Action<string> warn
)
{
    /// <summary>Thousands of segments may be unusable for one reason, such as a missing key.</summary>
    private const int MaxWarnings = 8;

    /// <summary>How many files one chain gets. It opens them ahead, but ends at the first that is unusable.</summary>
    private const int FilesPerChain = 64;

    /// <summary>The branch of the files whose headers name none, but which contradict the restored rows.</summary>
    private const string Unnamed = "unnamed";

    private readonly HashSet<LaterFile> _unusable = [];

    // The changes up to this revision came before the fork. After it, another incarnation may have used any anew.
    private long _start;

    // Null if the fork is recorded.
    private SharedRevisions? _shared;
    private bool _isUnrelated;

    /// <summary>The revision up to which the restored rows reflect this incarnation's changes already.</summary>
    private long Reflected => Math.Max(_start, incarnation is null ? 0 : access.Lineage.KnownOf(incarnation) ?? 0);

    private bool MayBeAncestor => incarnation is not null && access.Lineage.MayDescendFrom(incarnation);

    /// <summary>
    /// Lists the later files of the restored incarnation, and the files of each other one that may be related.
    /// </summary>
    /// <param name="newName">The name that the restore gives the cluster; null if it keeps its name.</param>
    /// <returns>The restored incarnation has no name.</returns>
    public static async Task<List<(string? Incarnation, List<LaterFile> Files)>> ListAsync(
        AppliedPosition position,
        RestoredAccess? access,
        BackupChain restored,
        BackupLocation location,
        string? newName
    )
    {
        var (lineage, own) = (access?.Lineage, LaterFile.IncarnationOf(restored.Last));
        var files = await location.LaterFilesAsync(restored.Last);
        using var store = access?.OpenRows();
        using var rows = store?.Read();
        var all = files
            .Where(file => file.Incarnation == own || Counts(file))
            .GroupBy(file => (file.Incarnation, file.HistoryId))
            .SelectMany(named => lineage?.BranchOf(rows!, named.Key.Incarnation).Separate([.. named]) ?? named)
            .Select(file => file.Incarnation == own && Contradicts(file) ? file with { Branch = Unnamed } : file)
            .ToLookup(file => file.Incarnation);
        List<(string?, List<LaterFile>)> found =
        [
            (null, [.. all[own].Where(file => file.Revision >= position.Revision)]),
        ];
        foreach (var other in all.Where(other => other.Key != own))
        {
            // A cluster that has started again on empty disks has the same name, and none of the same tokens.
            var ids = other.Select(file => file.HistoryId).OfType<string>().Distinct().DefaultIfEmpty();
            foreach (var id in ids.Where(id => lineage?.IsNamesakeOfAncestor(other.Key, id) != true))
            {
                found.Add((other.Key, [.. other.Where(file => (file.HistoryId ?? id) == id)]));
            }
        }

        return found;

        // A first incarnation that is no ancestor is another cluster of the same name.
        bool Counts(LaterFile one) =>
            (one.Cluster == restored.Last.Cluster || one.Cluster == newName)
            && (one.Epoch > 1 || lineage?.MayDescendFrom(one.Incarnation) == true);

        // This is the only test for a file whose header has no timelines.
        bool Contradicts(LaterFile file) =>
            rows is not null && file.HistoryTime is { } time && !SharedRevisions.MayHave(rows, file.Revision, time);
    }

    /// <summary>The header of the newest readable file, which says how its node was protected; null for none.</summary>
    public static BackupHeader? NewestHeader(List<LaterFile> files, Action<string> warn)
    {
        Exception? failure = null;
        foreach (var file in files.OrderByDescending(file => file.CreatedAt).Take(MaxWarnings))
        {
            try
            {
                return file.Input.ReadHeader();
            }
            catch (Exception failed) when (LaterFile.IsFaultOfFile(failed))
            {
                failure = failed;
            }
        }

        if (failure is not null)
        {
            warn($"the later backups don't show whether tokens were turned on since: {failure.Message}");
        }

        return null;
    }

    public void Read()
    {
        if (ReadUnlessBranched() is { } full)
        {
            access.Discard();
            var isOfBranch = files.ToLookup(file => file.Revision >= full.Revision && file.CreatedAt >= full.CreatedAt);
            var name = (full with { Branch = Unnamed }).Incarnation;
            new LaterBackups(access, incarnation: null, [.. isOfBranch[false]], scratch, warn).Read();
            new LaterBackups(access, name, [.. isOfBranch[true]], scratch, warn).Read();
        }
    }

    /// <returns>A full backup that does not continue the restored rows as its header claims; null for none.</returns>
    private LaterFile? ReadUnlessBranched()
    {
        using var store = access.OpenRows();
        using var own = store.Read();
        var newest = files.Select(file => file.Revision).Append(incarnation is null ? own.Position.Revision : 0).Max();
        var hasNews = incarnation is null || !(newest <= access.Lineage.KnownOf(incarnation));
        var full = hasNews ? FindStart(own) : newest;
        if (_isUnrelated)
        {
            access.Discard();
            return null;
        }

        var gaps = hasNews ? ReadIncrements(newest) : [];
        gaps = Without(gaps, upTo: Reflected);
        var isBranch = false;
        full ??= gaps is [var first, ..] ? ReadNewestFull(first.After, CrossGap) : null;
        if (isBranch)
        {
            return files.First(file => file.Since is null && file.Revision == full && !_unusable.Contains(file));
        }

        gaps = Without(gaps, upTo: full ?? 0);
        var known = gaps is [var open, ..] ? open.After : newest;
        if (gaps is [.., var last])
        {
            access.MayMissRevocations = true;
            warn(
                $"REVOKED TOKENS MAY WORK AGAIN: some of the revisions {known + 1} to {last.To}"
                    + $"{(incarnation is null ? "" : $" of {incarnation}")} can't be read"
            );
        }

        // An idle cluster makes files that add no revision, and they show that nothing was revoked until then.
        var time = files.Where(file => file.Revision <= known).Max(file => (DateTimeOffset?)file.CreatedAt);
        time ??= UnixTime.FromMicroseconds(incarnation is null ? access.Position.Time : 0);
        var text = RestorableRange.Format(time.Value);
        access.Conclude(own, new KnownAccess(incarnation, known, text), Reflected, _shared?.AtMost ?? 0);
        return null;

        void CrossGap(IRowReader rows)
        {
            Observe(rows);
            if (incarnation is null)
            {
                var shared = new SharedRevisions(own.Position.Revision);
                shared.Compare(new(own, access.Epoch), new(rows, access.Epoch));
                isBranch = shared.AtMost < own.Position.Revision;
            }
        }

        static List<(long After, long To)> Without(List<(long After, long To)> gaps, long upTo) =>
            [.. gaps.Where(gap => gap.To > upTo).Select(gap => (Math.Max(gap.After, upTo), gap.To))];
    }

    /// <summary>Finds the fork, and the versions that the tokens, roles and issuers had there.</summary>
    /// <returns>The revision of the newest rows that it has read for that; null for none.</returns>
    private long? FindStart(IRowReader own)
    {
        var known = incarnation is null ? RecordedStart.AtTarget(own) : access.Lineage.FindForkFrom(own, incarnation);
        if (known is not null)
        {
            _start = known.Revision;
            access.BeginWith(_start, one => access.Lineage.VersionAtStart(known, one));
            return null;
        }

        // An incarnation that is no ancestor began at or before its oldest file.
        var oldest = files.MinBy(file => (file.Revision, file.Since is not null))!;
        _shared = new SharedRevisions(Math.Min(own.Position.Revision, MayBeAncestor ? long.MaxValue : oldest.Revision));
        var full = ReadNewestFull(after: -1, ReadRecord);
        if (_shared is null)
        {
            return full;
        }

        // Its first backup is the most likely to have the history of the fork.
        if (!MayBeAncestor && _shared.AtLeast < _shared.AtMost && oldest.Since is null && oldest.Revision < full)
        {
            _ = TryReadFull(oldest, Compare);
        }

        // An earlier epoch alone does not make an ancestor, because other clusters may have the same name.
        var needsProof = MayBeAncestor && !access.Lineage.HasHistoryOf(incarnation!);
        _isUnrelated |= (needsProof ? _shared.AtLeast : _shared.AtMost) == 0;
        _start = _shared.AtLeast;
        access.BeginWith(_start, one => _shared.VersionAtFork(own, one.Table, Encoding.UTF8.GetBytes(one.Name)));
        return full;

        void ReadRecord(IRowReader rows)
        {
            _isUnrelated = access.Lineage.IsUnrelatedTo(rows, incarnation!);
            if (access.Lineage.FindKnownStart(own, rows, incarnation!) is not { } start)
            {
                Compare(rows);
                return;
            }

            _shared = null;
            access.BeginWith(start.Revision, one => access.Lineage.VersionAtStart(start, one));
            Observe(rows);
        }

        void Compare(IRowReader rows)
        {
            _shared!.Compare(new(own, access.Epoch), new(rows, oldest.Epoch));
            Observe(rows);
        }
    }

    private void Observe(IRowReader rows)
    {
        var shared =
            _shared?.AtMost
            ?? (MayBeAncestor ? _start : Math.Min(files.Min(one => one.Revision), access.Position.Revision));
        access.Observe(rows, shared, withHistory: _shared is not null);
    }

    /// <summary>Reads each incremental backup and segment that adds a revision.</summary>
    /// <returns>The revisions up to the newest that none of them has given, in order.</returns>
    private List<(long After, long To)> ReadIncrements(long newest)
    {
        List<(long After, long To)> gaps = [];
        var sorted = SortedIncrements();
        var reached = _start;
        for (var next = 0; next < sorted.Count; )
        {
            List<int> planned = [];
            for (; next < sorted.Count && planned.Count < FilesPerChain; next++)
            {
                var end = planned is [.., var last] ? sorted[last].Revision : reached;
                if (sorted[next].Revision > end && !_unusable.Contains(sorted[next]))
                {
                    planned.Add(next);
                }
            }

            var read = ReadUntilUnusable(planned.ConvertAll(at => sorted[at]));
            foreach (var at in planned[..read])
            {
                AddGapUpTo(sorted[at].Since!.Value);
                reached = sorted[at].Revision;
            }

            // The files that were passed over may stand in for the unusable one.
            next = read < planned.Count ? planned[read] : next;
        }

        AddGapUpTo(newest);
        return gaps;

        void AddGapUpTo(long revision)
        {
            if (revision > reached)
            {
                gaps.Add((reached, revision));
            }
        }
    }

    /// <summary>Returns how many files it has read to their end.</summary>
    private int ReadUntilUnusable(List<LaterFile> some)
    {
        // The chain opens some files ahead of the one that it reads.
        LaterFile? opening = null;
        var chain = new BackupChain(
            some.ConvertAll(file => file.Input with { OpenStream = () => Open(file) }),
            default
        );
        try
        {
            chain.CheckBytes(change =>
            {
                if (change.Revision > _start)
                {
                    access.Observe(change);
                }
            });
        }
        catch (Exception failed) when (LaterFile.IsFaultOfFile(failed))
        {
            Drop(opening ?? some[chain.Progress.Files], failed);
        }

        return chain.Progress.Files;

        Stream Open(LaterFile file)
        {
            opening = file;
            var stream = file.Input.OpenStream();
            opening = null;
            return stream;
        }
    }

    /// <summary>
    /// Returns the revision of the rows that it has read; null if no full backup after one is usable.
    /// </summary>
    private long? ReadNewestFull(long after, Action<IRowReader> read) =>
        files
            .Where(file => file.Since is null && file.Revision > after && !_unusable.Contains(file))
            .OrderByDescending(file => file.Revision)
            .Select(file => TryReadFull(file, read))
            .FirstOrDefault(revision => revision is not null);

    private long? TryReadFull(LaterFile full, Action<IRowReader> read)
    {
        warn($"unpacking {full.Input.Name} for a moment, to find later revocations");

        // An unrecorded fork may lie after an ancestor's last full backup, so its rows are brought up to date.
        List<LaterFile> some = [full];
        foreach (var file in _shared is not null && MayBeAncestor ? SortedIncrements() : [])
        {
            if (file.Since <= some[^1].Revision && file.Revision > some[^1].Revision)
            {
                some.Add(file);
            }
        }

        while (true)
        {
            var chain = new BackupChain(some.ConvertAll(file => file.Input), default) { SkipsLeaderlessRows = true };
            try
            {
                chain.Assemble(scratch);
                using var store = RowStore.Open(scratch);
                using var rows = store.Read();
                read(rows);
                return rows.Position.Revision;
            }
            catch (Exception failed) when (LaterFile.IsFaultOfFile(failed))
            {
                // The chain opens files ahead, so only an attempt with the full backup alone shows that it is at fault.
                if (some.Count == 1)
                {
                    Drop(full, failed);
                    return null;
                }

                some = some[..(chain.Progress.Files < some.Count ? Math.Max(1, chain.Progress.Files) : 1)];
            }
            finally
            {
                LocalDisk.Instance.DeleteFolder(scratch);
            }
        }
    }

    private List<LaterFile> SortedIncrements() =>
        [
            .. files
                .Where(file => file.Since is not null)
                .OrderBy(file => file.Since)
                .ThenByDescending(file => file.Revision),
        ];

    private void Drop(LaterFile file, Exception failure)
    {
        _unusable.Add(file);
        if (_unusable.Count <= MaxWarnings)
        {
            warn($"a later backup can't be searched for revocations: {failure.Message}");
        }
    }
}
