using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// One sequence of writes, as far as its timelines are known. A cluster that is started on old copies of its disks
/// keeps its name, but makes the lost revisions again in a new timeline. So two files are of different branches if they
/// have one revision in different timelines.
/// </summary>
internal sealed class Branch
{
    // For each timeline's id, the revisions that it is known to have.
    private readonly Dictionary<ulong, (long First, long Last)> _revisions = [];

    /// <summary>The branch that has all revisions of some lists of timelines.</summary>
    public static Branch Of(IEnumerable<Timelines> lists)
    {
        var branch = new Branch();
        foreach (var (listed, revision) in lists)
        {
            var last = revision;
            foreach (var timeline in listed.Where(timeline => timeline.First <= revision).Reverse())
            {
                branch.Add(timeline.Id, timeline.First, last);
                last = timeline.First - 1;
            }
        }

        return branch;
    }

    /// <summary>
    /// The branch of inherited timelines, up to a revision. Only their starts are certain, because a restore lists no
    /// timeline for the changes that it replays.
    /// </summary>
    public static Branch OfStarts(Timelines inherited, long upTo) =>
        Of(
            from timeline in inherited.Listed
            where timeline.First <= upTo
            select new Timelines([timeline], timeline.First)
        );

    /// <summary>Whether both have one revision in different timelines.</summary>
    public bool Contradicts(Branch other) =>
        other._revisions.Any(theirs =>
            _revisions.Any(own =>
                own.Key != theirs.Key && own.Value.First <= theirs.Value.Last && theirs.Value.First <= own.Value.Last
            )
        );

    /// <summary>
    /// Sorts the files of one incarnation's name into branches. Those that agree with this one keep their name, and
    /// each other branch is named after its newest timeline.
    /// </summary>
    public IEnumerable<LaterFile> Separate(IEnumerable<LaterFile> files)
    {
        var own = new Branch();
        own.Add(this);
        List<(Branch Branch, List<LaterFile> Files)> branches = [(own, [])];
        foreach (var run in files.OrderBy(file => file.CreatedAt).GroupBy(file => file.Timelines))
        {
            // A header lists only its last timelines, so it may be too far from a branch to contradict it.
            var ofRun = Of([run.Key.Value]);
            var (branch, members) = branches
                .Where(one => !one.Branch.Contradicts(ofRun))
                .OrderByDescending(one => ofRun._revisions.Keys.Count(one.Branch._revisions.ContainsKey))
                .FirstOrDefault();
            if (branch is null)
            {
                branches.Add((branch, members) = (new Branch(), []));
            }

            branch.Add(ofRun);
            members.AddRange(run);
        }

        return branches.SelectMany(one =>
        {
            var name = one.Branch == own ? null : $"{one.Branch._revisions.MaxBy(each => each.Value.First).Key:x16}";
            return one.Files.Select(file => name is null ? file : file with { Branch = name });
        });
    }

    private void Add(Branch other)
    {
        foreach (var (id, (first, last)) in other._revisions)
        {
            Add(id, first, last);
        }
    }

    private void Add(ulong id, long first, long last) =>
        _revisions[id] = (first, Math.Max(last, _revisions.GetValueOrDefault(id).Last));
}
