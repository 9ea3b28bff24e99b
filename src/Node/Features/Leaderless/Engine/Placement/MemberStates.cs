namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A snapshot of the members for <see cref="PartitionMover"/>, which moves the partitions of tables between them: each
/// member's disk, zone and weight, and whether it responds and has space. If a table had no move to start, the mover
/// does not plan it again until the table changes, or a new snapshot differs (<see cref="IsSameAs"/>).
/// </summary>
internal sealed class MemberStates
{
    /// <summary>A move is cancelled when one of its members is silent for this long.</summary>
    private static readonly TimeSpan _silenceTimeout = TimeSpan.FromSeconds(8);

    private readonly long _settingsRevision;
    private readonly Dictionary<Disk, DiskState> _disks;

    /// <summary>Combines the settings in the log with the members' last responses.</summary>
    public MemberStates(PlacementSettings settings, DiskMonitor monitor)
    {
        _settingsRevision = settings.Revision;
        Candidates = monitor.Candidates(settings);
        _disks = Candidates.ToDictionary(
            member => member.Disk,
            member => new DiskState(
                monitor.IsResponding(member.Disk),
                IsLow: monitor.LastReplyOf(member.Disk.Node)?.IsLow == true,
                IsSilent: monitor.SilenceOf(member.Disk.Node) > _silenceTimeout,
                monitor.MoveLimits.Of(member.Disk)
            )
        );
    }

    public List<Candidate> Candidates { get; }

    /// <summary>The state of a disk. One that no member has does not respond, and gets no moves.</summary>
    public DiskState Of(Disk disk) => _disks.GetValueOrDefault(disk);

    public bool IsSameAs(MemberStates other) =>
        _settingsRevision == other._settingsRevision
        && Candidates.SequenceEqual(other.Candidates)
        && Candidates.TrueForAll(member => Of(member.Disk) == other.Of(member.Disk));
}

/// <summary>The state of a member's disk.</summary>
/// <param name="IsResponding">Whether the member has responded recently, with this disk.</param>
/// <param name="IsLow">Whether it has recently reported that it is low on space.</param>
/// <param name="IsSilent">Whether it has not responded for so long that its moves are cancelled.</param>
/// <param name="MoveLimit">How many moves of a table may be pending for it.</param>
internal readonly record struct DiskState(bool IsResponding, bool IsLow, bool IsSilent, int MoveLimit);
