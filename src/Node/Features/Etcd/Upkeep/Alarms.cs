using System.Globalization;
using System.Net.Sockets;
using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Upkeep;

/// <summary>
/// Finds the members that have etcd's alarm <c>NOSPACE</c>: a disk is low, or the quota of <c>kv</c> rejects writes.
/// </summary>
internal sealed class Alarms(Http.HttpServices api, NodeSession session)
{
    /// <summary>
    /// The path at which a follower queries its leader. Only the leader knows the state of the other disks.
    /// </summary>
    public const string Path = "/health/alarms";

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The response body for <see cref="Path"/>: the ids of the members that this node knows to have the alarm, one per
    /// line.
    /// </summary>
    public string Format() =>
        string.Concat(KnownAlarms().Select(static id => id.ToString(CultureInfo.InvariantCulture) + "\n"));

    /// <summary>
    /// The ids of the members that have the alarm. A node that can't reach its leader returns those that it knows of
    /// itself.
    /// </summary>
    public async ValueTask<IReadOnlyList<ulong>> FindAsync()
    {
        // This node is the leader, or knows none to query.
        if (api.Consensus.Leadership is not { Role: not Role.Leader, Leader: { } leader })
        {
            return KnownAlarms();
        }

        try
        {
            using var limit = new CancellationTokenSource(_timeLimit, api.Time);
            var lines = Encoding.ASCII.GetString(await api.Forwarder.QueryAsync(leader, Path, limit.Token));
            var reported = lines
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(static line => ulong.Parse(line, CultureInfo.InvariantCulture));
            return [.. reported.Union(LocalDiskAlarm())];
        }
        catch (Exception unreachable)
            when (unreachable
                    is HttpRequestException
                        or SocketException
                        or IOException
                        or OperationCanceledException
                        or FormatException
                        or OverflowException
            )
        {
            return KnownAlarms();
        }
    }

    private List<ulong> KnownAlarms()
    {
        var members = LocalDiskAlarm()
            .Concat(api.Consensus.VotersLowOnSpace.Select(static voter => EtcdHeaders.IdOf(voter.Member.Id)));

        // The quota belongs to no member, so this node reports that alarm as its own.
        using var rows = session.Read();
        return [.. Notes.IsOverQuota(rows) ? members.Union([EtcdHeaders.IdOf(api.Options.Node)]) : members];
    }

    private ulong[] LocalDiskAlarm() =>
        api.Space?.GetRecent().IsLow == true ? [EtcdHeaders.IdOf(api.Options.Node)] : [];
}
