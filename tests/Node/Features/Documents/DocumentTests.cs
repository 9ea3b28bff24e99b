using System.Diagnostics;
using System.Net.WebSockets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>Documents on real sockets, at a leader and through a follower.</summary>
public sealed class DocumentTests : IAsyncLifetime
{
    private const string Rows = "/v1/tables/notes/rows";

    private TestNode _leader = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync()
    {
        (_leader, _follower) = await TestNode.PairAsync(options => options with { FeedReaders = 8, MaxValue = 1000 });
        Assert.Equal(201, (await _leader.SendAsync("PUT", "/v1/tables/notes", "{}")).Status);
    }

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Editors_on_two_nodes_see_each_other_and_a_later_one_all(bool http2)
    {
        const string Path = "notes/team/pl%C3%A4n%20b";
        var (typed, pasted) = (Updates.Insert(1, 0), Updates.Insert(2, 0, DocumentLimits.Update - 20));
        var removal = Updates.Of([], new ClockRange(1, 0, 1));
        using var ada = await TestEditor.OpenAsync(_leader, Path, http2: http2);
        using var bob = await TestEditor.OpenAsync(_follower, Path, http2: http2);

        await ada.EditAsync(typed);
        await bob.SeeAsync(typed);
        await bob.EditAsync(pasted);
        await ada.SeeAsync(pasted);
        await bob.SaveAsync(removal);

        using var later = await TestEditor.OpenAsync(_follower, Path, http2: http2);
        Assert.True(later.Has(typed) && later.Has(pasted) && later.Has(removal));

        // A fold of the long update may be under way, so only the rows' keys are certain.
        var rows = (await _leader.GetAsync($"{Rows}?keys=true")).Json.GetProperty("items").EnumerateArray().ToList();
        Assert.NotEmpty(rows);
        Assert.All(rows, row => Assert.StartsWith("team/plän b#", row.GetProperty("key").GetString()));
    }

    [Fact]
    public async Task Unchanged_y_websocket_editors_merge_fold_and_show_cursors()
    {
        Needs.NoWine("Node.js");
        var modules = Path.Combine(Repository.Root, "samples");
        Assert.SkipUnless(Directory.Exists($"{modules}/node_modules"), "needs 'npm ci' in samples");
        string[] arguments =
        [
            Path.Combine(Repository.Root, "tests/Node/Features/Documents/editors.cjs"),
            _leader.Self.Url.Authority,
            _follower.Self.Url.Authority,
        ];
        using var editors = Process.Start(
            new ProcessStartInfo("node", arguments)
            {
                RedirectStandardError = true,
                Environment = { ["NODE_PATH"] = $"{modules}/node_modules" },
            }
        )!;

        var complaints = await editors.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        await editors.WaitForExitAsync(TestContext.Current.CancellationToken);

        Assert.True(editors.ExitCode == 0, complaints);
        Assert.Equal(0, _leader.Rooms.Meters.BadUpdates.Count);
    }

    [Fact]
    public async Task Edit_just_before_leaving_is_stored_and_the_place_is_free()
    {
        using var editor = await TestEditor.OpenAsync(_follower);

        await editor.EditAsync(Updates.Insert(1, 0));
        await editor.LeaveAsync();

        await Eventually.HoldsAsync("the row", async () => await CountAsync() == 1);
        await Eventually.HoldsAsync("no readers", () => _leader.Feeds.Readers + _follower.Feeds.Readers == 0);
        Assert.Equal(0, _leader.Rooms.Editors);
    }

    [Fact]
    public async Task Unknown_outcome_closes_with_1012_and_shows_nothing()
    {
        using var ada = await TestEditor.OpenAsync(_follower);
        using var bob = await TestEditor.OpenAsync(_leader);
        _leader.Consensus.Answer = _ => new Proposal.Unknown("scripted");

        await ada.EditAsync(Updates.Insert(1, 0));
        await ada.SendAsync([102, 0]);

        Assert.Equal((1012, 1012), (await ada.ClosedAsync(), await bob.ClosedAsync()));
        Assert.True(bob.State.IsEmpty);
    }

    [Fact]
    public async Task Lost_leadership_closes_idle_editors_with_1012()
    {
        using var ada = await TestEditor.OpenAsync(_follower);
        using var bob = await TestEditor.OpenAsync(_leader);

        _follower.Consensus.LoseLeader();
        Assert.Equal(1012, await ada.ClosedAsync());
        _leader.Consensus.LoseLeader();
        Assert.Equal(1012, await bob.ClosedAsync());
    }

    [Fact]
    public async Task Bad_message_closes_its_editor_alone_and_stores_nothing()
    {
        using var bystander = await TestEditor.OpenAsync(_leader);
        (byte[] Message, int Code)[] cases =
        [
            (Messages.OfUpdate(Updates.Insert(1, 0).AsSpan(..^1)), 4400),
            ([0, 0, 1, 5], 4400),
            (Updates.Presence(1, 1, "{"), 4400),
            ([77], 4400),
            ([], 4400),
            (Updates.Presence(1, 1, $"\"{new string('x', DocumentLimits.Update)}\""), 4413),
        ];
        foreach (var (message, code) in cases)
        {
            using var editor = await TestEditor.OpenAsync(_follower);
            await editor.SendAsync(message);
            Assert.Equal(code, await editor.ClosedAsync());
        }

        using var texting = await TestEditor.OpenAsync(_leader);
        await texting.SendAsync("hello"u8.ToArray(), WebSocketMessageType.Text);
        Assert.Equal(4400, await texting.ClosedAsync());
        await bystander.SaveAsync(Updates.Insert(2, 0));
        Assert.Equal(1, await CountAsync());
        Assert.Contains("raftcluster_document_bad_updates_total 6", (await _leader.GetAsync("/metrics")).Text);
    }

    [Fact]
    public async Task Wrong_table_or_name_gets_its_close_code()
    {
        await _leader.SendAsync("PUT", "/v1/tables/typed", """{"columns":[{"name":"n","type":"number"}]}""");
        await _leader.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
        (string Path, int Code)[] cases =
        [
            ("carts/a", 4409),
            ("none/a", 4404),
            ("typed/a", 4409),
            ("kv/a", 4409),
            ("$tokens/a", 4409),
            ("notes/a%23b", 4400),
            ("notes/", 4400),
            ("notes", 4400),
            ($"notes/{new string('n', 701)}", 4400),
            ("notes/a?colour=1", 4400),
        ];
        foreach (var (path, code) in cases)
        {
            Assert.Equal((path, code), (path, await TestEditor.RefusalAsync(_follower, path)));
        }

        Assert.Equal("Upgrade", (await _leader.GetAsync("/v1/documents/notes/a")).Field);
    }

    [Fact]
    public async Task Removed_document_closes_with_4410_and_a_copy_restores_it()
    {
        var update = Updates.Insert(1, 0, 5);
        using var ada = await TestEditor.OpenAsync(_follower);
        await ada.SaveAsync(update);

        await _leader.SendAsync("DELETE", $"{Rows}?prefix=plan%23");
        Assert.Equal(4410, await ada.ClosedAsync());

        using var copy = await TestEditor.ConnectAsync(_leader);
        copy.State.Add(ada.State);
        await copy.SaveAsync(Updates.Empty);
        using var later = await TestEditor.OpenAsync(_leader);
        Assert.True(later.Has(update));
    }

    [Fact]
    public async Task Keystroke_in_flight_does_not_outlast_the_removal()
    {
        using var ada = await TestEditor.OpenAsync(_leader);
        await ada.SaveAsync(Updates.Insert(1, 0));
        BeforeNextProposal(() => _leader.SendAsync("DELETE", $"{Rows}?prefix=plan%23"));

        await ada.EditAsync(Updates.Insert(1, 1));

        Assert.Equal(4410, await ada.ClosedAsync());

        // A stopped room has had the outcome of its last write.
        await _leader.Rooms.StopAsync();
        Assert.Equal(0, await CountAsync());
    }

    [Fact]
    public async Task Keystroke_in_flight_outlasts_a_fold_of_another_site()
    {
        var (first, second) = (Updates.Insert(1, 0), Updates.Insert(1, 1));
        using var ada = await TestEditor.OpenAsync(_leader);
        await ada.SaveAsync(first);
        BeforeNextProposal(async () =>
        {
            var key = (await _leader.GetAsync(Rows)).Json.GetProperty("items")[0].GetProperty("key").GetString()!;
            await _leader.SendAsync(
                "PUT",
                $"{Rows}/plan%23x",
                $$"""{"updates":["{{Convert.ToBase64String(first)}}"]}"""
            );
            await _leader.SendAsync("DELETE", $"{Rows}/{Uri.EscapeDataString(key)}");
        });

        await ada.SaveAsync(second);

        using var later = await TestEditor.OpenAsync(_leader);
        Assert.True(later.Has(first) && later.Has(second));
        Assert.Equal(2, await CountAsync());
    }

    [Fact]
    public async Task Fold_replaces_more_rows_than_a_transaction_holds()
    {
        const int Stored = 1100;
        foreach (var clocks in Enumerable.Range(0, Stored).Chunk(Stored / 2))
        {
            var puts = clocks.Select(static clock =>
            {
                var row = $$"""{"updates":["{{Convert.ToBase64String(Updates.Insert(1, clock))}}"]}""";
                return $$"""{"op":"put","table":"notes","key":"plan#{{clock}}","value":{{row}} }""";
            });
            await _leader.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        }

        using var ada = await TestEditor.OpenAsync(_leader);
        var typed = 0;
        while (_leader.Rooms.Meters.Folds.Count == 0)
        {
            await ada.SaveAsync(Updates.Insert(2, typed++));
        }

        await ada.SaveAsync(Updates.Insert(2, typed++));
        Assert.InRange(await CountAsync(), 1, typed + 1);
        using var later = await TestEditor.OpenAsync(_leader);
        Assert.True(later.Has(Updates.Insert(1, 0, Stored)) && later.Has(Updates.Insert(2, 0, typed)));
    }

    [Fact]
    public async Task Rows_written_by_hand_are_shown_or_skipped()
    {
        var update = Updates.Insert(1, 0);
        await _leader.SendAsync("PUT", $"{Rows}/plan%23a", """{"updates":["AAAA",7]}""");
        using var editor = await TestEditor.OpenAsync(_leader);

        await _leader.SendAsync("PUT", $"{Rows}/plan%23b", """{"title":1}""");
        await _leader.SendAsync("PUT", $"{Rows}/plan%23c", $$"""{"updates":["{{Convert.ToBase64String(update)}}"]}""");

        await editor.SeeAsync(update);
        Assert.Equal(2, _leader.Rooms.Meters.BadUpdates.Count);
    }

    [Fact]
    public async Task Quota_closes_the_writer_with_1013_and_saves_nothing()
    {
        await _leader.SendAsync("PUT", "/v1/tables/notes", """{"maxBytes":200}""");
        using var editor = await TestEditor.OpenAsync(_leader);
        await editor.SaveAsync(Updates.Insert(1, 0));

        await editor.EditAsync(Updates.Insert(1, 1, 200));
        await editor.SendAsync([102, 0]);

        Assert.Equal(1013, await editor.ClosedAsync());
        Assert.Equal(1, await CountAsync());
    }

    [Fact]
    public async Task Editors_count_as_readers_of_the_feed()
    {
        var editors = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => TestEditor.OpenAsync(_leader)));

        Assert.Equal(1013, await TestEditor.RefusalAsync(_leader, "notes/plan"));
        Assert.Contains("raftcluster_document_editors 8", (await _leader.GetAsync("/metrics")).Text);
        Array.ForEach(editors, editor => editor.Dispose());
    }

    [Fact]
    public async Task Editors_at_two_sites_meet_and_a_fold_reaches_both()
    {
        await using var east = await TestSites.StartAsync("east");
        await using var west = await TestSites.StartAsync("west");
        await TestSites.ShareAsync("""{"sites":["east","west"],"conflicts":"newest"}""", east, west);
        using var ada = await TestEditor.OpenAsync(east, "t/plan");
        using var bob = await TestEditor.OpenAsync(west, "t/plan");

        await bob.SaveAsync(Updates.Insert(2, 0));
        await ada.SeeAsync(Updates.Insert(2, 0));
        var typed = 0;
        while (east.Rooms.Meters.Folds.Count == 0)
        {
            await ada.SaveAsync(Updates.Insert(1, typed++));
        }

        await bob.SeeAsync(Updates.Insert(1, 0, typed));
        await west.WhenRowsAsync("the fold arrives", () => west.RowsOf("t").Count < FoldScheduler.MinUpdates / 2);
        using var later = await TestEditor.OpenAsync(west, "t/plan");
        await later.SeeAsync(Updates.Insert(1, 0, typed));
        await bob.SaveAsync(Updates.Insert(2, 1));
    }

    [Fact, Long]
    public async Task Text_of_a_removed_document_does_not_return_from_another_site()
    {
        const string Removal = """
            {"then":[{"op":"deleteRange","table":"t","prefix":"plan#"},
            {"op":"put","table":"t","key":"plan#removed","value":{}},
            {"op":"put","table":"t","key":"closed#removed","value":{}}]}
            """;
        await using var east = await TestSites.StartAsync("east");
        await using var west = await TestSites.StartAsync("west");
        await TestSites.ShareAsync("""{"sites":["east","west"],"conflicts":"newest"}""", east, west);
        using var closed = await TestEditor.OpenAsync(west, "t/closed");
        using var plan = await TestEditor.OpenAsync(west, "t/plan");
        await closed.SaveAsync(Updates.Insert(1, 0));
        await plan.SaveAsync(Updates.Insert(2, 0));
        await TestSites.MeetAsync(east, west);
        await TestSites.PartAsync(east, west);

        await east.WriteAsync("POST", "/v1/txn", Removal);
        await closed.SaveAsync(Updates.Insert(1, 1));
        await west.SetAsync("plan%23note", "{}");
        await plan.SaveAsync(Updates.Insert(2, 1));
        await TestSites.LinkAsync(east, west);
        await TestSites.MeetAsync(east, west);

        await TestNode.WhenRowsAsync("the marker and the note are left", [east, west], () => Count("plan#") == 4);
        Assert.Equal(6, Count("closed#"));

        int Count(string prefix) =>
            east.RowsOf()
                .Concat(west.RowsOf())
                .Count(row => row.Key.Span.StartsWith(System.Text.Encoding.UTF8.GetBytes(prefix)));
    }

    private void BeforeNextProposal(Func<Task> happens) =>
        _leader.Consensus.BeforeProposal = () =>
        {
            _leader.Consensus.BeforeProposal = null;
            return happens();
        };

    private async Task<long> CountAsync() =>
        (await _leader.GetAsync($"{Rows}?prefix=plan%23&count=true")).Json.GetProperty("count").GetInt64();
}
