using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>Revisions that a timeline is known to have. It may have later ones too.</summary>
internal readonly record struct TimelineSpan(ulong Id, long First, long Last)
{
    /// <summary>The revisions of each timeline of a list.</summary>
    public static IEnumerable<TimelineSpan> Of(Timelines list)
    {
        var last = list.Revision;
        foreach (var timeline in list.Listed.Where(timeline => timeline.First <= list.Revision).Reverse())
        {
            yield return new(timeline.Id, timeline.First, last);
            last = timeline.First - 1;
        }
    }
}

/// <summary>
/// One sequence of writes, as far as its timelines are known. A cluster that is started on old copies of its disks
/// keeps its name, but makes the lost revisions again in a new timeline. So two files are of different branches if they
/// have one revision in different timelines.
/// </summary>
internal sealed class Branch
{
    /// <summary>Keeps the record of a fork small. The rows still show where the older timelines begin.</summary>
    private const int MaxRecorded = 256;

    private readonly Dictionary<ulong, TimelineSpan> _spans = [];

    public Branch(IEnumerable<TimelineSpan> spans) => Add(spans);

    /// <summary>The branch that has all revisions of some lists of timelines.</summary>
    public static Branch Of(params IEnumerable<Timelines> lists) => new(lists.SelectMany(TimelineSpan.Of));

    /// <summary>The branch of a parent from which some rows descend.</summary>
    /// <remarks>
    /// The rows show only where timelines begin, because a restore lists only those that its files' headers have.
    /// </remarks>
    public static Branch Before(Fork fork, IRowReader rows) =>
        new(
            rows.Timelines.Listed.Where(timeline => timeline.First <= fork.Revision)
                .Select(timeline => new TimelineSpan(timeline.Id, timeline.First, timeline.First))
                .Concat(fork.Timelines ?? [])
        );

    /// <summary>The value of <see cref="Fork.Timelines"/> for a fork at a revision.</summary>
    public TimelineSpan[] RecordUpTo(long revision) =>
        [
            .. _spans
                .Values.Where(span => span.First <= revision)
                .OrderBy(span => span.First)
                .TakeLast(MaxRecorded)
                .Select(span => span with { Last = Math.Min(span.Last, revision) }),
        ];

    /// <summary>Whether both have one revision in different timelines.</summary>
    public bool Contradicts(Branch other) =>
        other._spans.Values.Any(theirs =>
            _spans.Values.Any(own => own.Id != theirs.Id && own.First <= theirs.Last && theirs.First <= own.Last)
        );

    /// <summary>
    /// Sorts the files of one incarnation's name into branches. Those that agree with this one keep their name, and
    /// each other branch is named after its newest timeline. A file from before a fork is listed for both branches.
    /// </summary>
    public IEnumerable<LaterFile> Separate(IReadOnlyCollection<LaterFile> files)
    {
        var own = new Branch(_spans.Values);
        List<(Branch Branch, List<LaterFile> Files)> branches = [(own, [])];
        foreach (var run in files.OrderBy(file => file.CreatedAt).GroupBy(file => file.Timelines))
        {
            // A header lists only its last timelines, so it may be too far from a branch to contradict it.
            var ofRun = Of(run.Key.Value);
            var (branch, members) = branches
                .Where(one => !one.Branch.Contradicts(ofRun))
                .OrderByDescending(one => ofRun._spans.Keys.Count(one.Branch._spans.ContainsKey))
                .FirstOrDefault();
            if (branch is null)
            {
                branches.Add((branch, members) = (new Branch([]), []));
            }

            branch.Add(ofRun._spans.Values);
            members.AddRange(run);
        }

        return branches is [_]
            ? files
            : from one in branches
            let name = one.Branch == own ? null : $"{one.Branch._spans.Values.MaxBy(span => span.First).Id:x16}"
            from file in one.Files.Union<LaterFile>(files.Where(one.Branch.Has), ReferenceEqualityComparer.Instance)
            select name is null ? file : file with { Branch = name };
    }

    private bool Has(LaterFile file) =>
        file.Revision <= _spans.GetValueOrDefault(file.Timelines.Value.At(file.Revision).Timeline).Last;

    private void Add(IEnumerable<TimelineSpan> spans)
    {
        foreach (var span in spans.Where(span => span.Last > _spans.GetValueOrDefault(span.Id).Last))
        {
            _spans[span.Id] = span;
        }
    }
}
