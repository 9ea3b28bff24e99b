using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Configurations;

/// <summary>
/// Decides whether this node serves a peer that calls it. It serves members, and nodes that know a newer configuration,
/// because those may have joined without this node's knowledge.
/// </summary>
internal sealed class CallerMembership(ConfigurationStore configurations, IRaftLog log, CommitProgress progress)
{
    private volatile MembersReport? _reported;

    /// <summary>
    /// The index of the newest configuration that this node knows, which it sends to the peers that it calls.
    /// </summary>
    public long NewestIndex => configurations.Newest(log).Index;

    /// <summary>The newest configuration, committed or not.</summary>
    public ClusterConfiguration Current => configurations.Newest(log).Configuration;

    public ConfigurationAt Newest => configurations.Newest(log);

    /// <summary>The newest configuration that is certainly committed.</summary>
    public ConfigurationAt Committed => configurations.NewestUpTo(log, progress.Committed);

    /// <summary>
    /// Like <see cref="Committed"/>, but at least the last but one, because a change follows only a committed one. The
    /// commit index may be much older after a crash.
    /// </summary>
    public ConfigurationAt Settled => configurations.NewestUpTo(log, Math.Max(progress.Committed, NewestIndex - 1));

    /// <summary>
    /// The members of the last stored configuration, if the log lacks its entry, as after the node has given up its
    /// log. That configuration may be uncommitted or of another history, so it only says whom to ask.
    /// </summary>
    public IEnumerable<Member> Former =>
        configurations.Last is { } last && last.Index > NewestIndex
            ? last.Configuration.Members.Where(one => !one.IsReplica).Select(one => one.Member)
            : [];

    /// <param name="isIntact">Whether this node has all that it has ever stored.</param>
    public MembersReport Report(bool isIntact)
    {
        // In this order, no configuration lies between the two.
        var commit = progress.Committed;
        var (index, _, settled) = Settled;
        return _reported = new(
            index,
            isIntact && log.TermAt(commit) is { } term ? new LogMark(term, commit) : default,
            _reported is { } last && last.Index == index ? last.Members : MembersReport.HashesOf(settled)
        )
        {
            Newest = isIntact && Newest is var newest ? new LogMark(newest.Term, newest.Index) : null,
        };
    }

    /// <summary>A member as this node knows it; null for none.</summary>
    public Member? Find(string id) => configurations.Newest(log).Configuration.Find(id)?.Member;

    /// <summary>
    /// A caller's log report, without its committed entry if it lacks a committed configuration. That entry is then
    /// older than this node's, or an old copy has committed it alone, and no candidate could ever have it.
    /// </summary>
    public LogReport CredibleReportOf(in Frame.HelloBody hello) =>
        hello.Configuration < Settled.Index ? hello.LogReport with { Committed = default } : hello.LogReport;

    /// <summary>Determines a caller's membership status.</summary>
    /// <param name="knownIndex">The index of the newest configuration it knows.</param>
    public CallerStanding Of(string caller, long knownIndex)
    {
        var newest = configurations.Newest(log);
        if (knownIndex > newest.Index || newest.Configuration.Find(caller) is not null)
        {
            return new CallerStanding.Accepted();
        }

        // Only a committed configuration proves a removal, because the newest one may still be truncated.
        var committed = Committed;
        if (committed.Configuration.Find(caller) is not null)
        {
            return new CallerStanding.Accepted();
        }

        // The index 0 is the initial configuration, which has removed nobody. A caller that knows a newer configuration
        // than the committed one may have been added since.
        if (committed.Index > 0 && knownIndex <= committed.Index)
        {
            return new CallerStanding.Removed(committed);
        }

        return new CallerStanding.Stranger();
    }
}

internal abstract record CallerStanding
{
    private CallerStanding() { }

    /// <summary>A member, or one that knows a newer configuration.</summary>
    public sealed record Accepted : CallerStanding;

    /// <summary>
    /// A former member. A committed configuration that is at least as new as the one it knows does not contain it.
    /// </summary>
    public sealed record Removed(ConfigurationAt By) : CallerStanding;

    /// <summary>A node that was never a member.</summary>
    public sealed record Stranger : CallerStanding;
}
