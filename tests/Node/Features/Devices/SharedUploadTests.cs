using static RaftCluster.Tests.Node.Features.Devices.UploadTests;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Devices;

public sealed class SharedUploadTests
{
    [Fact]
    public async Task Uploads_at_two_sites_are_ordinary_writes_of_those_sites()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(
            """{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}""",
            eu,
            us
        );
        await eu.SetAsync("r", """{"n":10}""");
        await us.SeesAsync("r", """{"n":10}""");
        await CutAsync(eu, us);

        await eu.WriteAsync("POST", "/v1/uploads", Upload(1, Write("a", Row("r", """{"n":4}""", """{"n":3}"""))));
        await us.WriteAsync("POST", "/v1/uploads", Upload(1, Write("a", Row("r", """{"n":10}""", """{"n":8}"""))));
        await LinkAsync(eu, us);

        await eu.SeesAsync("r", """{"n":7}""");
        await us.SeesAsync("r", """{"n":7}""");
    }

    [Theory]
    [InlineData(""" "conflicts":"home","home":{"":"eu","r":"us"} """, "not-home")]
    [InlineData(""" "conflicts":"prompt" """, "conflict-open")]
    public async Task Row_that_this_site_may_not_write_rejects_only_its_write(string rule, string code)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"sites":["eu","us"],{{rule}}}""", eu, us);
        await eu.SetAsync("first", "{}");
        await us.SeesAsync("first", "{}");
        if (code == "conflict-open")
        {
            await CutAsync(eu, us);
            await eu.SetAsync("r", """{"n":1}""");
            await us.SetAsync("r", """{"n":2}""");
            await LinkAsync(eu, us);
            await UntilAsync(async () => (await eu.GetAsync($"{Table}/rows/r"))["Raft-Conflicts"] is not null);
        }

        var answer = await eu.SendAsync(
            "POST",
            "/v1/uploads",
            Upload(1, Write("a", Row("r", "null", """{"m":1}""")), Write("b", Row("b", "null", "{}")))
        );

        Assert.Equal([code], CodesOf(answer));
        await us.SeesAsync("b", "{}");
    }
}
