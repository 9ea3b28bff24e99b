using RaftCluster.Client;
using RaftCluster.Replica;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Replica;

public sealed class ReplicaSignInTests : SignInFixture
{
    [Fact]
    public async Task Replica_and_feed_lose_nothing_with_JWTs_of_five_seconds()
    {
        const int Writes = 3;
        await DefineAsync();
        using var folder = new TemporaryFolder();
        var renewals = 0;
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [Follower.Self.Url, Leader.Self.Url],
                Patience = TimeSpan.FromMinutes(2),
                RenewToken = (_, _) => new(Jwt($"{{'iat':{Now},'exp':{Now + 5},'jti':'{++renewals}'}}")),
            }
        );
        var options = new ReplicaOptions { Scopes = ["notes/ada/"] };
        await using var replica = await LocalReplica.OpenAsync(
            Path.Combine(folder.Path, "ada.db"),
            client,
            options,
            Cancellation
        );
        var notes = replica.Table("notes", DeviceJson.Default.Job);
        var query = new FeedQuery
        {
            Table = "notes",
            Prefix = "ada/",
            From = 1,
        };
        await using var feed = client.Follow(query).GetAsyncEnumerator(Cancellation);

        for (var write = 0; write < Writes; write++)
        {
            await notes.InsertAsync($"ada/{write}", new Job("Tea"), Cancellation);
            await replica.SyncAsync(Cancellation);
            Assert.True(await feed.MoveNextAsync());
            Assert.Equal($"ada/{write}", Assert.Single(feed.Current.Changes).Key);

            // Only the nodes' clock moves, so the client learns of the expiry by a rejection.
            Advance(TimeSpan.FromSeconds(6));
        }

        Assert.InRange(renewals, Writes, int.MaxValue);
        Assert.Empty(await replica.RefusedAsync(Cancellation));
    }
}
