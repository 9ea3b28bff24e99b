using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>Members that are known by names, whose addresses change.</summary>
public sealed class NamedMembersTests
{
    private readonly ConcurrentDictionary<string, IPAddress> _names = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task All_of_them_may_come_back_at_other_addresses_at_once()
    {
        Needs.Loopback(IPAddress.Parse("127.0.1.1"));
        await using var cluster = TestCluster.Make(0);
        cluster.ListenAt = member => new IPEndPoint(_names[member.Peer.Host], member.Peer.Port);
        cluster.Tune = options =>
            options with
            {
                Resolve = name =>
                    _names.TryGetValue(name, out var at)
                        ? Task.FromResult<IPAddress[]>([at])
                        : throw new SocketException((int)SocketError.HostNotFound),
            };
        var members = Enumerable
            .Range(1, 3)
            .Select(at => TestCluster.NewMember($"n{at}"))
            .Select(member => member with { Peer = new PeerAddress($"{member.Id}.raft", member.Peer.Port) })
            .ToArray();
        cluster.Name(members);
        for (var move = 1; move <= 3; move++)
        {
            foreach (var member in members)
            {
                _names[member.Peer.Host] = IPAddress.Parse($"127.0.{move}.{member.Id[1]}");
                await cluster.StartAsync(member.Id);
            }

            var leader = await cluster.LeaderAsync(Cancellation);
            var done = Assert.IsType<Proposal.Done>(
                await leader.ProposeAsync(TestCluster.Put("a", $"{move}"), Durability.All, Cancellation)
            );
            Assert.Equal((move, true), (done.Outcome.Revision, done.OnEveryVoter));
            Assert.Equal(members, leader.Status.Members.Select(member => member.Member));
            foreach (var member in members)
            {
                await cluster.StopAsync(member.Id);
            }
        }
    }

    [Fact]
    public void A_configuration_keeps_the_names_of_its_members()
    {
        foreach (
            var named in (Member[])
                [
                    new("n1", new Uri("http://127.0.0.1:8001"), new PeerAddress("n1.raft", 7001)),
                    new("n1", new Uri("http://n1.raft:8001"), new PeerAddress("127.0.0.1", 7001)),
                ]
        )
        {
            var bytes = ConfigurationCodec.Encode(ClusterConfiguration.Initial([named]));
            Assert.Equal(named, ConfigurationCodec.Decode(bytes).Members[0].Member);
            Assert.Equal(named.Peer.ToString(), named.Peer.ToEndPoint().ToString());
        }
    }
}
