using System.Buffers.Text;
using System.IO.Hashing;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>Only a real process ends where an invariant breaks, so only it shows that bad bytes break none.</summary>
[Long]
public sealed class MadeUpContextTests : ClusterTests
{
    private const string Row = "/v1/tables/carts/rows/k";

    [Fact]
    public async Task Context_that_is_cut_short_under_a_right_check_is_rejected()
    {
        var client = Cluster.Nodes[0].Client;
        const string Table = """{"leaderless":{},"conflicts":"merge"}""";
        Assert.Equal(201, (await client.SendAsync(HttpMethod.Put, "/v1/tables/carts", Table)).Status);
        await client.SendAsync(HttpMethod.Put, Row, """{"n":1}""");
        var read = await client.SendAsync(HttpMethod.Get, Row, null);
        var token = Base64Url.DecodeFromChars(read.Headers["Raft-Context"]);
        var table = Enumerable.Range(1, 10).Single(id => Checked(token[..^4], id).SequenceEqual(token));

        var answer = await client.SendAsync(
            HttpMethod.Put,
            Row,
            """{"n":2}""",
            ("Raft-Resolve", Base64Url.EncodeToString(Checked(token[..2], table)))
        );

        Assert.Equal(400, answer.Status);
        Assert.All(Cluster.Nodes, static node => Assert.True(node.IsUp));
    }

    private static byte[] Checked(byte[] bytes, long table)
    {
        var seed = (long)XxHash3.HashToUInt64(StorageKeys.Of(table, "k"u8));
        return [.. bytes, .. BitConverter.GetBytes((uint)XxHash3.HashToUInt64(bytes, seed))];
    }
}
