using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Feeding;

/// <summary>Runs <see cref="FeederRules"/> on the leader of a term, and sends the feeders their orders.</summary>
internal sealed partial class FeederDirector(
    long term,
    IRaftLog log,
    ConfigurationStore configurations,
    PeerTable peers,
    ConsensusOptions options,
    TimeProvider time,
    ILogger logger
)
{
    private readonly long _startedAt = time.GetTimestamp();

    // Guards the rules, and the members whose order has no reply yet.
    private readonly Lock _gate = new();
    private readonly FeederRules _rules = new(options.Self.Id, FeederRules.TimeoutOf(options));
    private readonly HashSet<PeerMember> _ordered = [];

    private TimeSpan Now => time.GetElapsedTime(_startedAt);

    public void OnHeartbeatDue()
    {
        var (index, _, configuration) = configurations.Newest(log);
        var members = new List<(AppendStream Stream, FeedView View)>();
        foreach (var member in configuration.Members.Where(member => member.IsVoter || member.IsReplica))
        {
            if (peers.Find(member.Id)?.StreamIn(term) is { } stream)
            {
                members.Add((stream, ViewOf(member, stream)));
            }
        }

        lock (_gate)
        {
            _rules.Update([.. members.Select(member => member.View)], index, Now);
            foreach (var (stream, view) in members)
            {
                var feeder = _rules.FeederOf(view.Id);
                if (feeder is not null && feeder != stream.FedBy)
                {
                    Log.Assigned(logger, feeder, view.Id);
                }

                (stream.FedBy, stream.OnlyPolls) = (feeder, view.IsReplica && feeder != options.Self.Id);

                // A former feeder gets one empty order.
                var replicas = _rules.ReplicasToFeed(view.Id);
                if ((replicas.Length > 0 || stream.IsToFeeder) && _ordered.Add(stream.Peer))
                {
                    stream.IsToFeeder = replicas.Length > 0;
                    BackgroundTasks.Forget("replication", OnFailure.EndNode, OrderAsync(stream.Peer, replicas));
                }
            }
        }
    }

    private FeedView ViewOf(ConfiguredMember member, AppendStream stream) =>
        new(member.Id, member.Zone, member.IsReplica, stream.Match + 1 >= log.FirstIndex ? stream.Match : 0)
        {
            Responds = stream.Responds,
            IsHealthy =
                stream.IsAdvancing && stream.Peer is { DiskHealth: DiskHealth.Ok, CannotConnectToLeader: false },
            IsNear = !Pacing.IsLong(stream.Peer.Link!.RoundTripOf(PeerChannel.Entries)),
            GetsSnapshot = stream.Peer.Snapshots?.IsRunning == true,
        };

    private async Task OrderAsync(PeerMember feeder, string[] replicas)
    {
        string[] advancing = [];
        try
        {
            advancing = await feeder.Link!.FeedAsync(new FeedOrder(term, replicas), CancellationToken.None);
        }
        catch (PeerUnavailableException)
        {
            // The rules notice that its reports are missing.
        }
        finally
        {
            lock (_gate)
            {
                _rules.OnReport(feeder.Member.Id, advancing, Now);
                _ordered.Remove(feeder);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1271, LogLevel.Information, "{Feeder} now replicates the log to the read replica {Replica}")]
        public static partial void Assigned(ILogger logger, string feeder, string replica);
    }
}
