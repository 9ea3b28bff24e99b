using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>A position that a client sends back can only narrow the range that was authorized.</summary>
public sealed class ClientPositionTests : LimitedPair
{
    [Theory]
    [InlineData("asc", '!')]
    [InlineData("desc", '~')]
    public async Task Forged_page_token_of_a_long_key_is_rejected(string order, char letter)
    {
        var token = await FillAsync();
        var list = $"GET /v1/kv?prefix=ada/&limit=1&order={order}";
        var next = (await Leader.DoAsync(list, token)).Json.GetProperty("next").GetString()!;
        Assert.True(PageToken.TryParse(next, out var page));

        var forged = page with { Key = Encoding.ASCII.GetBytes(new string(letter, 2000)) };

        Assert.Equal(400, (await Leader.SendAsync($"{list}&after={forged}", token)).Status);
    }

    [Theory]
    [InlineData(false, "a", "b", "d")]
    [InlineData(false, "e", "d", "d")]
    [InlineData(true, "e", "b", "d")]
    [InlineData(true, "a", "b", "b")]
    public void Query_never_continues_outside_its_range(bool descending, string key, string start, string end)
    {
        var query = new RangeQuery { Range = new KeyRange("b"u8.ToArray(), "d"u8.ToArray()), Descending = descending };

        var rest = query.Continue(Encoding.ASCII.GetBytes(key));

        Assert.Equal(
            (start, end),
            (Encoding.ASCII.GetString(rest.Start.Span), Encoding.ASCII.GetString(rest.End.Span))
        );
    }

    [Theory]
    [InlineData("kv/ada/1", "ada/2")]
    [InlineData("kv/a", "ada/1 ada/2")]
    [InlineData("a/z", "ada/1 ada/2")]
    [InlineData("kv/b", "")]
    [InlineData("later/a", "")]
    public async Task Initial_rows_resume_at_their_revision_and_within_their_prefix(string last, string expected)
    {
        var token = await FillAsync();
        var revision = Leader.Node.Store.Applied.Revision;
        await Leader.DoAsync("PUT /v1/kv/ada/3 x");

        var batch = await Leader.Node.SendAsync(
            "GET",
            $"/v1/changes?from=0&table=kv&prefix=ada/&resume={revision}/{last}",
            null,
            $"Authorization: Bearer {token}",
            "Accept: application/json"
        );

        string[] keys = ["abe/1", "ada/1", "ada/2", "ada/3", "bob/1"];
        Assert.Equal(200, batch.Status);
        Assert.Equal(expected, string.Join(' ', keys.Where(key => batch.Text.Contains(key, StringComparison.Ordinal))));
        Assert.Equal(revision + 1, batch.Json.GetProperty("next").GetInt64());
    }

    private async Task<string> FillAsync()
    {
        foreach (var key in (string[])["abe/1", "ada/1", "ada/2", "bob/1"])
        {
            await Leader.DoAsync($"PUT /v1/kv/{key} x");
        }

        return await Leader.MakeTokenAsync("ada", "{'role':'read','on':['kv/ada/']}");
    }
}
