using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Each site has its own indexes of a shared table.</summary>
public sealed class SharedIndexTests
{
    private const string Column = """{"name":"s","type":"string","nullable":true}""";

    [Theory, InlineData("newest"), InlineData("record"), InlineData("merge")]
    public async Task Index_follows_the_writes_of_both_sites_and_stays_at_its_own(string rule)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"columns":[{{Column}}],"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await us.IndexAsync("s", unique: false, "s");
        await eu.SetAsync("gone", """{"s":"0"}""");
        var longRow = $$"""{"s":"3{{new string('x', 5000)}}"}""";
        await eu.SetAsync("a", longRow);
        await us.SeesAsync("a", longRow);

        await CutAsync(eu, us);
        await us.SetAsync("b", """{"s":"4"}""");
        await us.SetAsync("c", """{"s":"2"}""");
        await eu.SetAsync("b", """{"s":"1"}""");
        await eu.SetAsync("gone", null);
        await LinkAsync(eu, us);
        await us.SeesAsync("gone", null);

        Assert.Equal("b c a", await us.KeysAsync("index=s"));
        await us.AssertVerifiedAsync("s");
        Assert.Equal("""{"items":[]}""", (await eu.GetAsync("/v1/tables/t/indexes")).Text);
    }

    [Fact]
    public async Task Index_goes_when_another_site_drops_its_column()
    {
        const string Other = """{"name":"n","type":"number","nullable":true}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{"columns":[{{Column}},{{Other}}],"sites":["eu","us"]}""", eu, us);
        await us.IndexAsync("s", unique: false, "s");

        await eu.RedefineAsync("/v1/tables/t", $$"""{"columns":[{{Other}}],"sites":["eu","us"]}""");
        await eu.SetAsync("a", """{"n":1}""");

        await us.SeesAsync("a", """{"n":1}""");
        Assert.Equal("""{"items":[]}""", (await us.GetAsync("/v1/tables/t/indexes")).Text);
    }

    [Fact]
    public async Task Index_is_rebuilt_when_another_sites_default_wins()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"columns":[],"sites":["eu","us"]}""", eu, us);
        await eu.SetAsync("old", "{}");
        await us.SeesAsync("old", "{}");
        await PartAsync(eu, us);
        await eu.WriteAsync("PUT", $"{Table}/columns/s", """{"type":"string","default":"a"}""");
        await us.WriteAsync("PUT", $"{Table}/columns/s", """{"type":"string","default":"z"}""");
        await us.IndexAsync("s", unique: false, "s");
        await eu.SetAsync("new", """{"s":"m"}""");

        await LinkAsync(eu, us);

        await us.SeesAsync("new", """{"s":"m"}""");
        Assert.Equal("old new", await us.KeysAsync("index=s"));
        await us.AssertVerifiedAsync("s");
    }

    [Fact]
    public async Task Index_goes_on_when_another_site_makes_its_column_nullable()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"columns":[],"sites":["eu","us"]}""", eu, us);
        await eu.WriteAsync("PUT", $"{Table}/columns/s", """{"type":"string","default":"x"}""");
        await eu.SetAsync("a", "{}");
        await us.SeesAsync("a", """{"s":"x"}""");
        await us.IndexAsync("s", unique: false, "s");

        await eu.WriteAsync("POST", $"{Table}/ensure", $$"""{"columns":[{{Column}}]}""");
        await eu.SetAsync("b", """{"s":null}""");

        await us.SeesAsync("b", """{"s":null}""");
        Assert.Equal("b a", await us.KeysAsync("index=s"));
        await us.AssertVerifiedAsync("s");
    }
}
