namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class polls the members for the state of their disks, and <see cref="LastReplyOf"/> returns a member's last
/// response. This part combines those responses with the <see cref="PlacementSettings"/> in the Raft log: each member's
/// disk id, zone and weight (its relative share of the partitions). From the result, the leader plans which members
/// store which partitions of the placed tables. The log alone would not show that a member has lost its disk, or is low
/// on space.
/// </content>
internal sealed partial class DiskMonitor
{
    /// <summary>
    /// Returns a copy of the placement settings with what the members have reported, and writes nothing. A reported
    /// zone or weight is only the initial value, so it never replaces one that an operator has set since.
    /// </summary>
    public PlacementSettings WithReports(PlacementSettings settings)
    {
        var all = services.Gossip.MemberNames;
        var former = settings.Members.Keys.Except(all).ToList();
        if (former.Count > 0 && !AwaitsMembersAfterRecovery(settings))
        {
            settings = settings with { Members = settings.Members.RemoveRange(former) };
        }

        foreach (var node in all)
        {
            if (LastReplyOf(node) is { } reported)
            {
                settings = settings.With(node, Combine(node, settings.Of(node), reported));
            }
        }

        return settings;
    }

    private MemberPlacement Combine(string node, MemberPlacement stored, DiskReply reported)
    {
        var before = HasRejoined(stored, reported) ? new MemberPlacement() : stored;
        return before with
        {
            Disk = reported.Id,
            Zone = before.Zone ?? reported.Zone,
            Weight = before.Weight ?? reported.Weight,
            IsLeaving = before.IsLeaving && (before.Weight == 0 || SilenceOf(node) >= ResponseTimeout),
            IsFull = MoveLimits.IsFull(new Disk(node, reported.Id)),
        };
    }

    /// <summary>
    /// Whether a member was removed and has joined again under the same name, which shows in its new disk id. Its
    /// removal set <c>IsLeaving</c> and the weight 0, and those must not apply to the new member.
    /// </summary>
    private static bool HasRejoined(MemberPlacement stored, DiskReply reported) =>
        stored is { IsLeaving: true, Weight: 0 } && stored.Disk != reported.Id && stored.Disk != Disk.UnknownId;

    /// <summary>The members as input for a plan. Those that respond and have free space accept partitions.</summary>
    public List<Candidate> Candidates(PlacementSettings settings) =>
        [
            .. services
                .Gossip.MemberNames.Select(settings.CandidateOf)
                .Select(member => member with { AcceptsPartitions = AcceptsPartitions(member.Disk) }),
        ];

    /// <summary>A disk counts as full when moves to it have repeatedly made it low on space.</summary>
    private bool AcceptsPartitions(Disk disk) =>
        LastReplyOf(disk.Node) is { IsLow: false } && IsResponding(disk) && !MoveLimits.IsFull(disk);

    /// <summary>
    /// Whether absent members must stay in the settings, so that they keep their zones and weights. A recovery restarts
    /// the cluster with only one member, and raises its epoch, which starts at 1. The other members then rejoin. They
    /// are awaited until an operator runs <c>raftctl placement resume</c>, which stores the epoch in <c>ResumedIn</c>.
    /// Only tables from before the recovery wait for them.
    /// </summary>
    private bool AwaitsMembersAfterRecovery(PlacementSettings settings) =>
        services.Options.Epoch > 1
        && settings.ResumedIn < services.Options.Epoch
        && services.Tables.Placed.Any(table =>
            services.Layouts.Of(table.Created) is { } layout && settings.AwaitsResume(layout, services.Options.Epoch)
        );
}
