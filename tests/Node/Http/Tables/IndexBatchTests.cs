using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>A list by an index looks its rows up in batches.</summary>
public sealed class IndexBatchTests
{
    [Fact]
    public async Task Batches_of_cached_stored_and_replaced_rows_equal_the_table()
    {
        using var folder = new TemporaryFolder();
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        await node.FinishAsync();
        Write(every: 1, "first");
        var old = node.Store.Applied.Revision;
        Write(every: 7, new string('x', 2000));
        await node.SendAsync("DELETE", "/v1/tables/t/rows/13");

        // A store that was just opened has no row in its cache.
        var copy = Path.Combine(folder.Path, "copy");
        node.Store.Checkpoint(copy);
        node.Consensus.SwitchTo(copy);
        Write(every: 5, "cached");

        foreach (var query in (string[])["limit=100", "limit=20&order=desc", $"rev={old}"])
        {
            Assert.Equal(await ListAsync(query), await ListAsync($"{query}&index=n"));
        }

        void Write(int every, string text)
        {
            var numbers = Enumerable.Range(10, 70).Where(n => n % every == 0);
            node.Consensus.Do([.. numbers.Select(n => Put($"{n}", $$"""{"n":{{n}},"s":"{{text}}"}""", table: "t"))]);
        }

        async Task<string> ListAsync(string query) =>
            (await node.GetAsync($"/v1/tables/t/rows?{query}")).Json.GetProperty("items").GetRawText();
    }
}
