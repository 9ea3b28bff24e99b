using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Tools.Offline.AccessWorld;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <content>The files of other incarnations, and those with writes that a rollback has lost.</content>
public sealed partial class RestoredAccessTests
{
    public static MatrixTheoryData<string, bool, bool> Branches =>
        new(["named", "unnamed", "without timelines"], [false, true], [false, true]);

    [Theory, MemberData(nameof(Branches))]
    public async Task Revocations_of_both_sides_of_a_rollback_count(string form, bool restoresBranch, bool isAhead)
    {
        _world.ListsTimelines = _world.ListsAccess = form != "without timelines";
        await _live.Write(Tokens("in-branch in-lost kept")).SaveAsync();
        var branch = _live.RolledBack();
        branch.Header = branch.Header with { Branch = form == "named" ? "0e1e2e3e" : null };
        var ofLost = await _live.Write(Revoke("in-lost")).Work(compacts: false).SaveAsync();
        var ofBranch = await branch.Write(Revoke("in-branch")).Work(compacts: false, isAhead ? 10 : 1).SaveAsync();

        var restored = await _world.RestoreAsync(restoresBranch ? ofBranch : ofLost);

        Assert.Equal(("kept", false), (restored.Enabled(), restored.IsIncomplete));
    }

    [Theory, MemberData(nameof(TwoFlags))]
    public async Task Every_branch_of_several_rollbacks_is_read(bool namesArchive, bool compacts)
    {
        var target = await _live.Write(Tokens("in-0 in-1 in-2 kept")).SaveAsync();
        foreach (var (run, writes) in ((int[])[9, 1, 5]).Index())
        {
            await _live.RolledBack().Write(Revoke($"in-{run}")).Work(compacts, writes).SaveAsync();
        }

        string[] words = namesArchive ? [_world.Archive, "--to-revision=1"] : [target];

        Assert.Equal("kept", (await _world.RestoreAsync(words)).Enabled());
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Lost_revocation_counts_although_the_token_was_edited_since(bool compacts)
    {
        await _live.Write(Tokens("edited kept")).SaveAsync();
        var branch = _live.RolledBack();
        await _live.SaveChangeAsync(Revoke("edited"));
        branch.Write(Token("edited", Reader), Token("new")).Work(compacts);

        Assert.Equal("kept new", (await _world.RestoreAsync(await branch.SaveAsync())).Enabled());
    }

    [Fact]
    public async Task Equal_row_at_an_equal_revision_of_another_branch_disables()
    {
        var branch = _live.Write(Token("web")).RolledBack();
        await _live.Write(Token("web", Reader)).Write(Token("web")).Work(compacts: true).SaveAsync();
        branch.Work(compacts: false, writes: 1).Write(Token("web"));

        Assert.Equal("", (await _world.RestoreAsync(await branch.SaveAsync())).Enabled());
    }

    [Fact]
    public async Task Replayed_changes_are_not_taken_for_those_of_a_lost_branch()
    {
        var full = await _live.Write(Tokens("in-lost kept")).SaveAsync();
        var branch = _live.RolledBack();
        await _live.SaveChangeAsync(Revoke("in-lost"));
        var increment = await branch.Write(Token("new")).Work(compacts: false).SaveAsync(since: 1);

        Assert.Equal("kept new", (await _world.RestoreAsync(full, increment)).Enabled());
    }

    [Theory, MemberData(nameof(TwoFlags))]
    public async Task Revocations_of_a_later_incarnation_count(bool isIncremental, bool namesArchive)
    {
        var monday = await _live.Write([.. Tokens("deleted kept lowered made-again"), Define("id")]).SaveAsync();
        var second = await _world.RestoreAsync(monday);
        var start = second.Revision;
        await second.SaveAsync();
        second.Write(Revoke("deleted"), Revoke("made-again"), Token("lowered", Reader), Revoke("id", Issuers));
        await second.Write(Token("made-again")).Work(compacts: !isIncremental).SaveAsync(isIncremental ? start : null);

        string[] words = namesArchive ? [_world.Archive, "--history", _live.History] : [monday];
        var restored = await _world.RestoreAsync(words);

        Assert.Equal(("kept", "", false), (restored.Enabled(), restored.Enabled(Issuers), restored.IsIncomplete));
        var known = restored.Access.GetProperty("knownUpTo")[1];
        Assert.Equal(
            (second.History, second.Revision),
            ($"{known.GetProperty("history")}", known.GetProperty("revision").GetInt64())
        );
    }

    [Fact]
    public async Task Revocation_that_only_a_later_incarnation_has_kept_counts()
    {
        var monday = await _live.Write(Tokens("kept leaked")).SaveAsync();
        var revocation = await _live.SaveChangeAsync(Revoke("leaked"));
        var third = await _world.RestoreAsync(await (await _world.RestoreAsync(monday)).SaveAsync());
        await third.Work(compacts: true).SaveAsync();
        File.Delete(revocation);
        Array.ForEach(Directory.GetFiles(_world.Archive, "*-e2-*"), File.Delete);

        Assert.Equal("kept", (await _world.RestoreAsync(monday)).Enabled());
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task What_was_enabled_or_created_since_is_not_disabled_again(bool isIncremental)
    {
        await _live.Write(Tokens("enabled rotated still-out")).SaveAsync();
        var monday = await _live.Write(Token("rotated", Reader)).SaveAsync();
        _live.Write(Revoke("enabled"), Revoke("still-out"), Token("new", Reader)).Write(Revoke("new"));
        await _live.SaveAsync(isIncremental ? 2 : null);
        var second = await _world.RestoreAsync(monday);
        second.Enable(SystemTables.Tokens, "enabled").Write(Token("new"), Token("rotated", Rotated));

        var third = await _world.RestoreAsync(await second.Work(compacts: true).SaveAsync());

        Assert.Equal("enabled new rotated", third.Enabled());
        var listed = Assert.Single(third.Access.GetProperty("changes").EnumerateArray());
        Assert.Equal("disabled by an earlier restore", listed.GetProperty("reason").GetString());
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Parent_that_runs_on_revokes_only_what_it_had(bool isIncremental)
    {
        var second = await _world.RestoreAsync(await _live.Write(Tokens("deleted granted kept")).SaveAsync());
        var file = await second.Write(Token("new"), Token("granted", Rotated)).Work(compacts: true).SaveAsync();
        await _live.Write(Revoke("deleted")).Work(compacts: !isIncremental).SaveAsync(isIncremental ? 1 : null);

        Assert.Equal("granted kept new", (await _world.RestoreAsync(file)).Enabled());
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Test_copy_disables_what_it_lacks_unless_it_is_older(bool isOlder)
    {
        var copy = await _world.RestoreAsync(await _live.Write(Token("monday")).SaveAsync());
        _ = isOlder ? await copy.Work(compacts: true).SaveAsync() : null;
        var tuesday = await _live.Write(Token("tuesday")).SaveAsync();
        _ = isOlder ? null : await copy.Work(compacts: true).SaveAsync();

        Assert.Equal(isOlder ? "monday tuesday" : "monday", (await _world.RestoreAsync(tuesday)).Enabled());
    }

    [Fact]
    public async Task Copy_with_another_name_disables_nothing()
    {
        var monday = await _live.Write(Token("web")).SaveAsync();
        await (await _world.RestoreAsync(monday, "--cluster", "staging")).Write(Revoke("web")).SaveAsync();

        Assert.Equal("web", (await _world.RestoreAsync(monday)).Enabled());
    }

    [Theory, InlineData("0123456789abcdef"), InlineData("3333333333333333")]
    public async Task Other_cluster_of_that_name_and_its_copy_disable_nothing(string clusterId)
    {
        var own = await _world.RestoreAsync(await _live.Write(Token("web")).SaveAsync());
        var other = _world.Start(_live.Header with { ClusterId = clusterId, Node = "n3" });
        var copy = await _world.RestoreAsync(await other.Write(Token("web", Rotated)).SaveAsync());
        await other.SaveChangeAsync(Revoke("web"));
        await copy.Write(Revoke("web")).Work(compacts: true).SaveAsync();

        var restored = await _world.RestoreAsync(await own.SaveAsync());

        Assert.Equal(("web", false), (restored.Enabled(), restored.IsIncomplete));
    }

    [Fact]
    public async Task Unreadable_incarnation_makes_the_result_incomplete()
    {
        _world.ListsAccess = false;
        var monday = await _live.Write(Token("kept")).SaveAsync();
        var corrupt = await (await _world.RestoreAsync(monday)).SaveAsync();
        BitRot.Flip(corrupt, new FileInfo(corrupt).Length - 70);

        Assert.True((await _world.RestoreAsync(monday)).IsIncomplete);
    }

    [Fact]
    public async Task Bucket_has_the_revocations_of_the_parent_and_of_an_upload()
    {
        await using var bucket = await MemoryBucket.StartAsync();
        var second = await _world.RestoreAsync(await _live.Write(Tokens("in-parent in-upload kept")).SaveAsync());
        Upload(second, await second.SaveAsync());
        Upload(_live, await _live.SaveChangeAsync(Revoke("in-parent")));
        bucket.Objects["by-hand.raftbackup"] = File.ReadAllBytes(await second.Write(Revoke("in-upload")).SaveAsync());

        var restored = await _world.RestoreAsync([$"{MemoryBucket.Url}/{second.History}", .. bucket.Options]);

        Assert.Equal("kept", restored.Enabled());

        void Upload(AccessWorld.Cluster of, string file) =>
            bucket.Objects[$"{of.History}/{Path.GetFileName(file)}"] = File.ReadAllBytes(file);
    }

    [Fact]
    public async Task Expired_token_is_not_listed()
    {
        var full = await _live.Write(Token("old", Writer with { Expires = DateTimeOffset.UnixEpoch })).SaveAsync();
        await _live.SaveChangeAsync(Revoke("old"));

        var restored = await _world.RestoreAsync(full);

        Assert.True(restored.TokenOf("old").IsDisabled);
        Assert.Equal(0, restored.Access.GetProperty("changes").GetArrayLength());
    }
}
