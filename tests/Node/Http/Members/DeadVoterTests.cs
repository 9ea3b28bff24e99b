using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Http.Members;

[Long]
public sealed class DeadVoterTests
{
    [Theory]
    [InlineData("{}", "n1 voter, n2 voter, n4 voter", "remove")]
    [InlineData("{'w':1}", "n1 voter, n2 voter, n3 learner, n4 voter", "demote")]
    [InlineData("{'sloppy':true}", "n1 voter, n2 voter, n3 learner, n4 voter", "demote")]
    [InlineData("{'n':1,'partitions':8}", "n1 voter, n2 voter, n3 learner, n4 voter", "demote")]
    public async Task Dead_voter_is_replaced_and_stays_only_for_a_last_copy(string table, string expected, string step)
    {
        const string Option = "--replace-dead-voters 2s";
        var members = TestNode.Members(4);
        using var folder = new TemporaryFolder();
        await using var n1 = new HostedNode(
            faults: null,
            members[0],
            $"{Option} --election-timeout 2s",
            folder.Sub("n1")
        );
        var joining = $"{Option} --election-timeout 10s --join {members[2].Url},{n1.Url}";
        await using var n2 = new HostedNode(faults: null, members[1], joining);
        await using var n3 = new HostedNode(faults: null, members[2], joining);
        await n1.UntilAsync("GET /v1/members", list => RolesIn(list) == "n1 voter, n2 voter, n3 voter");
        await n1.DoAsync($"PUT /v1/tables/t {{'leaderless':{table}}}");
        await n3.DoAsync("PUT /v1/tables/t/rows/a?w=all {}");
        using var http = new HttpClient { BaseAddress = n1.Self.Url };
        foreach (var weak in new[] { "w=1", "sloppy=true" })
        {
            var written = await TestNode.SendAsync(http, "PUT", $"/v1/tables/t/rows/a?{weak}", "{}"u8.ToArray(), []);
            Assert.Equal(step == "remove", written.Status == 400);
        }

        await n3.StopAsync();

        await using var n4 = new HostedNode(faults: null, members[3], joining);

        await n1.UntilAsync(
            "GET /metrics",
            page => page.Text.Contains("voters_replaced_total 1", StringComparison.Ordinal)
        );
        Assert.Equal(expected, RolesIn(await n1.DoAsync("GET /v1/members")));
        await Eventually.HoldsAsync(
            "the audit log has the last step",
            () =>
                LiveFile
                    .Text(folder.Sub("n1/audit.jsonl"))
                    .Contains($"\"step\":\"{step}\",\"member\":\"n3\"", StringComparison.Ordinal)
        );
    }

    private static string RolesIn(Answer list) =>
        list.Status == 200
            ? string.Join(
                ", ",
                list.Json.GetProperty("members")
                    .EnumerateArray()
                    .Select(one => $"{one.GetProperty("id")} {one.GetProperty("role")}")
            )
            : "";
}
