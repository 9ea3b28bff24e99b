using System.Globalization;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>Revisions that can be restored: those of a full backup and the files that follow without a gap.</summary>
/// <param name="FromTime">The earliest time that can be restored.</param>
/// <param name="ToTime">The latest one.</param>
internal sealed record RestorableRange(long From, long To, DateTimeOffset FromTime, DateTimeOffset ToTime)
{
    /// <summary>
    /// Formats a time as RFC 3339, with its fraction of a second: the user passes it back as the target of a restore,
    /// and a rounded time could lie outside the range.
    /// </summary>
    public static string Format(DateTimeOffset time) =>
        time.UtcDateTime.ToString(
            time.Microsecond == 0 ? "yyyy-MM-dd'T'HH:mm:ss.fff'Z'" : "yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'",
            CultureInfo.InvariantCulture
        );

    public override string ToString() => $"revisions {From} to {To}, {Format(FromTime)} to {Format(ToTime)}";
}

/// <summary>
/// The backup files of one history (one epoch of a cluster) in a folder or bucket. From their names, it works out which
/// revisions can be restored, and plans which files a restore reads.
/// </summary>
/// <remarks>
/// An increment has the revisions after its <c>Since</c> up to its <c>Revision</c>, and all rows of the tables without
/// a leader. A segment has only such revisions. Several nodes may have written files, which then overlap; a file's
/// <c>Prefix</c> identifies its node. For example, the plan for revision 160 may be a full backup at 100, an increment
/// from 100 to 150, and a segment from 150 to 170.
/// </remarks>
internal sealed class ArchivedHistory
{
    // Sorted by revision, and by time within one revision.
    private readonly List<ArchivedFile> _files;
    private readonly Func<ArchivedFile, DateTimeOffset>? _earliestTimeOf;

    /// <summary>Describes some files of one history, which may be of several nodes.</summary>
    /// <param name="earliestTimeOf">The first time that a full backup can restore; null to go by its name.</param>
    public ArchivedHistory(
        string name,
        IEnumerable<ArchivedFile> files,
        Func<ArchivedFile, DateTimeOffset>? earliestTimeOf = null
    )
    {
        Name = name;
        _earliestTimeOf = earliestTimeOf;
        _files = ArchivedFile.InOrder(files);
        var spans = new RevisionSpans(_files);
        foreach (var full in _files.Where(file => file.IsFull))
        {
            // A full backup starts a range, unless the files after an earlier one already reach it.
            if (Ranges.Count == 0 || full.Revision > Ranges[^1].To)
            {
                var to = spans.ReachFrom(full.Revision);
                var toTime = _files
                    .Where(file => file.Revision >= full.Revision && file.Revision <= to)
                    .Max(file => file.CreatedAt);
                var fromTime = earliestTimeOf?.Invoke(full) ?? full.CreatedAt;
                Ranges.Add(new RestorableRange(full.Revision, to, fromTime, toTime < fromTime ? fromTime : toTime));
            }
        }
    }

    public string Name { get; }

    /// <summary>The epoch, which each restore or recovery raises by one. The history must have a file.</summary>
    public int Epoch => _files[0].Epoch;

    /// <summary>What can be restored, in order.</summary>
    public List<RestorableRange> Ranges { get; } = [];

    /// <summary>Its files, from the oldest to the newest.</summary>
    public IReadOnlyList<ArchivedFile> Files => _files;

    /// <summary>
    /// Groups the files of an archive by history. Two clusters have the same history name if one was started again on
    /// empty disks. Their histories are then called <c>NAME-ID</c>, with each cluster's random history id.
    /// </summary>
    public static List<ArchivedHistory> Of(IEnumerable<ArchivedFile> files) =>
        [
            .. files
                .GroupBy(file => file.History)
                .SelectMany(sameName =>
                {
                    var hasSeveralClusters =
                        sameName.Select(file => file.HistoryId).OfType<string>().Distinct().Count() > 1;
                    return sameName.GroupBy(file =>
                        hasSeveralClusters && file.HistoryId is { } id ? $"{file.History}-{id}" : file.History
                    );
                })
                .OrderBy(group => group.Key, StringComparer.Ordinal)
                .Select(group => new ArchivedHistory(group.Key, group)),
        ];

    /// <summary>The range that has a target's time, or else its revision; null if none does.</summary>
    public RestorableRange? RangeOf(RestoreTarget target) =>
        Ranges.FindLast(range =>
            target.Time is { } time
                ? range.FromTime <= time && time <= range.ToTime
                : range.From <= target.Revision && target.Revision <= range.To
        );

    /// <summary>Chooses a full backup, and the files that lead from it to a target.</summary>
    /// <param name="isInTime">
    /// Whether a full backup, or an increment's leaderless rows, have no write after the target. For a target time, the
    /// caller must read the file: its name only says when the backup began, and by the node's clock.
    /// </param>
    /// <returns>For a time, the files go on to the end of the range, and the replay finds where to stop.</returns>
    /// <exception cref="BackupException">The target is in a gap, or outside the archive.</exception>
    public List<ArchivedFile> Plan(RestoreTarget target, Func<ArchivedFile, bool> isInTime)
    {
        // Without a target revision, go to the newest one. File names don't show which revision a time means, so a plan
        // for a time goes to the end of its range.
        var revision = target.Revision ?? _files[^1].Revision;
        var range = RangeOf(target with { Revision = revision }) ?? throw Unreachable(target);
        var end = target.Time is null ? revision : range.To;
        bool IsWithinTarget(ArchivedFile file) =>
            file.Revision <= end && (target.Time is null || file.CreatedAt <= target.Time);

        // Start with the newest suitable full backup, go on to the newest increment, and then to the end.
        var full =
            _files.FindLast(file =>
                file.IsFull && file.Revision >= range.From && IsWithinTarget(file) && isInTime(file)
            ) ?? throw Unreachable(target);
        List<ArchivedFile> plan = [full];
        ExtendToNewestIncrement(plan, IsWithinTarget, isInTime);
        Extend(plan, _files, end, IsWithinTarget);
        InsertNewestSegment(plan, IsWithinTarget);
        return plan;
    }

    /// <summary>
    /// Like <see cref="Plan"/>, for encrypted files. The usual plan may mix the files of several nodes. While the nodes
    /// get new keys one after the other, the user's keys may open only some of those. This then looks for one node
    /// whose files reach the same target alone. <paramref name="hasKey"/> says whether the user's keys open a file.
    /// </summary>
    public List<ArchivedFile> PlanForKeys(
        RestoreTarget target,
        Func<ArchivedFile, bool> isInTime,
        Func<ArchivedFile, bool> hasKey
    )
    {
        var nodes = _files.GroupBy(file => file.Prefix).ToList();
        if (nodes.Count == 1)
        {
            return Plan(target, isInTime);
        }

        // Opening every segment would double the requests, so each node's first one stands for the others.
        bool IsReadable(List<ArchivedFile> plan) =>
            plan.DistinctBy(file => file.IsSegment ? file.Prefix : file.Address).All(hasKey);

        // isInTime may have to read the header, which needs the key. So accept a backup without a key here,
        // and let IsReadable reject the plan.
        var planOfAllNodes = Plan(target, file => !hasKey(file) || isInTime(file));
        if (IsReadable(planOfAllNodes))
        {
            return planOfAllNodes;
        }

        // "The newest" must mean the newest of all nodes, or one node's files could end early.
        var fixedTarget = target == default ? new RestoreTarget(_files[^1].Revision) : target;
        foreach (var node in nodes)
        {
            try
            {
                var plan = new ArchivedHistory(Name, node, _earliestTimeOf).Plan(fixedTarget, isInTime);
                if (IsReadable(plan))
                {
                    return plan;
                }
            }
            catch (BackupException unfit) when (unfit.ExitCode == ExitCode.Usage)
            {
                // This node's files don't reach the target, or no key fits them.
            }
        }

        // The restore fails on this plan, and names the file whose key is missing.
        return planOfAllNodes;
    }

    /// <summary>
    /// Corrects the order of the backups that have the same revision as a given one. They differ in their rows of
    /// tables without a leader, whose writes make no revision, so a restore must take the newest. The times in their
    /// names may be from a wrong clock, but their headers show the real order.
    /// </summary>
    /// <remarks>
    /// For example, A and B both end at revision 100. A is named 10:00 and has the index 510. B is named 10:05 and has
    /// the index 500. So B is really the older one, and is dated a millisecond before A.
    /// </remarks>
    /// <param name="backup">The full backup or increment from which a plan takes those rows.</param>
    /// <param name="readHeader">Reads a file's header; null if it is damaged, or no key fits.</param>
    /// <returns>This history itself if nothing had to be corrected.</returns>
    public ArchivedHistory OrderedByLogAt(ArchivedFile backup, Func<ArchivedFile, BackupHeader?> readHeader)
    {
        var tied = _files.FindAll(file => !file.IsSegment && file.Revision == backup.Revision);
        if (tied.Count == 1 || readHeader(backup) is not { HasLeaderlessRows: true })
        {
            return this;
        }

        var headers = tied.ConvertAll(file => (File: file, Header: readHeader(file)));
        var corrected = new Dictionary<ArchivedFile, ArchivedFile>();
        foreach (var (file, header) in headers)
        {
            var firstNewer = headers
                .Where(other => header is not null && other.Header?.IsProvenNewerThan(header) == true)
                .Select(other => other.File)
                .FirstOrDefault();
            if (firstNewer is not null && firstNewer.CreatedAt <= file.CreatedAt)
            {
                corrected[file] = file with { CreatedAt = firstNewer.CreatedAt.AddMilliseconds(-1) };
            }
        }

        return corrected.Count == 0 ? this : new(Name, _files.Select(file => corrected.GetValueOrDefault(file, file)));
    }

    public ArchivedHistory Without(Func<ArchivedFile, bool> isLeftOut) =>
        new(Name, _files.Where(file => !isLeftOut(file)), _earliestTimeOf);

    public BackupException Unreachable(RestoreTarget target)
    {
        var reached = Ranges.LastOrDefault()?.To;
        var problem =
            target == default && _files.Find(file => file.Revision > reached) is { } afterGap
                ? $"revisions {reached + 1} to {afterGap.Since} are missing before {afterGap.Address}"
                : $"{target} can't be restored";
        return new BackupException($"{problem}; {this}", ExitCode.Usage);
    }

    public override string ToString() =>
        $"{Name} has {(Ranges.Count == 0 ? "no full backup" : string.Join(", and ", Ranges))}";

    /// <summary>
    /// Extends a plan, which has only its full backup so far, to the newest increment within the target. That one has
    /// the newest rows of tables without a leader, so it is wanted even if it adds no revision.
    /// </summary>
    private void ExtendToNewestIncrement(
        List<ArchivedFile> plan,
        Func<ArchivedFile, bool> isWithinTarget,
        Func<ArchivedFile, bool> isInTime
    )
    {
        var increment = _files[_files.IndexOf(plan[0])..]
            .FindLast(file => file.Kind == BackupHeader.Increment && isWithinTarget(file) && isInTime(file));
        if (increment is null)
        {
            return;
        }

        // The plan must first reach the revision that the increment builds on. With a full backup at 100 and an
        // increment from 130 to 150, that is 130. The candidates are the files that come before the increment. Of those
        // that end at 150 too, only its own node's are used.
        var candidates = _files
            .Where(file => file.Revision < increment.Revision || file.Prefix == increment.Prefix)
            .TakeWhile(file => file != increment);
        Extend(plan, candidates, increment.Since!.Value, isWithinTarget);
        var hasNoGap = plan[^1].Revision >= increment.Since;
        if (hasNoGap)
        {
            plan.Add(increment);
        }
    }

    /// <summary>
    /// Inserts the newest segment within the target, even if it adds no revision. A subscription's progress is saved
    /// without a new revision. So of two files that end at revision 150, the later one may have more progress.
    /// </summary>
    private void InsertNewestSegment(List<ArchivedFile> plan, Func<ArchivedFile, bool> isWithinTarget)
    {
        var segment = _files.FindLast(file => file.IsSegment && isWithinTarget(file));
        var sameRevisionAt = plan.FindLastIndex(file => file.Revision == segment?.Revision);
        if (sameRevisionAt >= 0 && plan[sameRevisionAt].CreatedAt < segment!.CreatedAt)
        {
            plan.Insert(sameRevisionAt + 1, segment);
        }
    }

    /// <summary>Appends files to a plan until it reaches a revision, or no file continues it.</summary>
    private static void Extend(
        List<ArchivedFile> plan,
        IEnumerable<ArchivedFile> files,
        long revision,
        Func<ArchivedFile, bool> isWithinTarget
    )
    {
        var waiting = new Queue<ArchivedFile>(
            files.Where(file => !file.IsFull && file.Revision > plan[^1].Revision).OrderBy(file => file.Since)
        );
        var usable = new List<ArchivedFile>();
        while (plan[^1].Revision is var reached && reached < revision)
        {
            // A file is usable if it starts at or before the revision that is reached, and ends after it.
            while (waiting.TryPeek(out var file) && file.Since <= reached)
            {
                usable.Add(waiting.Dequeue());
            }

            usable.RemoveAll(file => file.Revision <= reached);

            // Choose by three preferences, in this order:
            // 1. No increment beyond the target, because it would bring later rows of tables without a leader.
            // 2. A file of the full backup's node, because it is encrypted to the same keys.
            // 3. The file that reaches furthest.
            var next = usable.MaxBy(file =>
                (file.IsSegment || isWithinTarget(file), file.Prefix == plan[0].Prefix, file.Revision)
            );
            if (next is null)
            {
                return;
            }

            plan.Add(next);
        }
    }
}
