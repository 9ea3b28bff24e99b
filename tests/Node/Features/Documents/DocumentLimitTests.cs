using RaftCluster.Node.Features.Documents;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>Large, full and removed documents on real sockets.</summary>
public sealed class DocumentLimitTests : IAsyncLifetime
{
    private const string Rows = "/v1/tables/notes/rows";

    private TestNode _node = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await _node.SendAsync("PUT", "/v1/tables/notes", "{}")).Status);
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Table_with_few_rows_folds_when_they_are_used_up()
    {
        await _node.SendAsync("PUT", "/v1/tables/notes", """{"maxRows":10}""");
        using var editor = await TestEditor.OpenAsync(_node);

        for (var clock = 0; clock < 35; clock++)
        {
            await editor.SaveAsync(Updates.Insert(1, clock));
        }

        using var later = await TestEditor.OpenAsync(_node);
        Assert.True(later.Has(Updates.Insert(1, 0, 35)));
    }

    [Fact]
    public async Task Document_longer_than_an_update_is_folded_and_frees_its_memory()
    {
        var length = 0;
        using (var editor = await TestEditor.OpenAsync(_node))
        {
            await editor.SaveAsync(Updates.Insert(2, 0, 1_700_000));
            await editor.SaveAsync(Updates.Insert(3, 0, 1_700_000));
            while (_node.Rooms.Meters.Folds.Count == 0)
            {
                await editor.SaveAsync(Updates.Insert(1, length++));
            }

            using var later = await TestEditor.OpenAsync(_node);
            Assert.True(later.State.Covers(editor.State));
        }

        var budgets = _node.Services.Budgets;
        await Eventually.HoldsAsync("no memory", () => budgets.DocumentRooms.Used + budgets.EditorMessages.Used == 0);
    }

    [Theory, Long]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Edit_longer_than_a_row_is_saved(bool isMadeOffline)
    {
        var update = Updates.Insert(1, 0, 7_000_000);
        using var ada = await TestEditor.ConnectAsync(_node);
        ada.State.Add(UpdateOutline.Read(isMadeOffline ? update : Updates.Empty)!);

        await ada.SaveAsync(isMadeOffline ? Updates.Empty : update);

        using var later = await TestEditor.OpenAsync(_node);
        Assert.True(later.Has(update));
    }

    [Fact]
    public async Task Edit_longer_than_a_document_closes_its_editor()
    {
        using var ada = await TestEditor.OpenAsync(_node);

        await ada.EditAsync(Updates.Insert(1, 0, 13_000_000));

        Assert.Equal(4413, await ada.ClosedAsync());
        Assert.Equal(0, (await _node.GetAsync($"{Rows}?count=true")).Json.GetProperty("count").GetInt64());
    }

    [Fact]
    public async Task Document_that_is_marked_as_removed_is_not_brought_back()
    {
        using var ada = await TestEditor.OpenAsync(_node);
        await ada.SaveAsync(Updates.Insert(1, 0, 5));

        await _node.SendAsync(
            "POST",
            "/v1/txn",
            """
            {"then":[{"op":"deleteRange","table":"notes","prefix":"plan#"},
              {"op":"put","table":"notes","key":"plan#removed","value":{}}]}
            """
        );

        Assert.Equal(4410, await ada.ClosedAsync());
        using var copy = await TestEditor.ConnectAsync(_node);
        copy.State.Add(ada.State);
        Assert.Equal(4410, await copy.ClosedAsync());
        Assert.Equal(1, (await _node.GetAsync($"{Rows}?count=true")).Json.GetProperty("count").GetInt64());

        await _node.SendAsync("DELETE", $"{Rows}/plan%23{DocumentRow.RemovedId}");
        using var anew = await TestEditor.OpenAsync(_node);
        Assert.True(anew.State.IsEmpty);
    }
}
