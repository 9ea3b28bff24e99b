using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <content>Incarnations whose names, times or revisions mislead.</content>
public sealed partial class RestoredAccessTests
{
    // Releases before 0.8.0 don't.
    private bool _savesTimelines = true;

    public static MatrixTheoryData<string, bool, bool> Branches =>
        new(["archive", "files", "unnamed", "without timelines"], [false, true], [false, true]);

    public static MatrixTheoryData<bool, bool, int> Rollbacks => new([false, true], [false, true], [0, 1, 2]);

    [Theory, MemberData(nameof(Branches))]
    public async Task Cluster_on_rolled_back_disks_is_another_incarnation(
        string form,
        bool restoresBranch,
        bool isAhead
    )
    {
        var ofMain = BackupFiles.Header with { HistoryId = "4444444444444444" };
        var ofBranch = ofMain with { Branch = form is "archive" or "files" ? "0e1e2e3e" : null };
        _savesTimelines = form != "without timelines";
        Write(_live, [.. Names("in-branch in-main kept").Select(name => Put(Tokens, name, Writer))]);
        await SaveAsync(_live, ofMain);
        using var rolledBack = RolledBack();
        Write(_live, [Revoke("in-main"), Put(Tokens, "new-in-main", Writer)], term: 2);
        Work(_live, compacts: false);
        var main = await SaveAsync(_live, ofMain);
        Write(rolledBack, [Revoke("in-branch"), Put(Tokens, "new-in-branch", Writer)], term: 2);
        Work(rolledBack, compacts: false, writes: isAhead ? 10 : 1);
        var branch = await SaveAsync(rolledBack, ofBranch);
        var (header, file) = restoresBranch ? branch : main;
        var history = $"{BackupOwner.Of(header).History}-{(restoresBranch ? "branch-0e1e2e3e" : header.HistoryId)}";

        var run =
            form == "archive"
                ? await RestoreAsync("archive", "--history", history, "--json")
                : await RestoreAsync(file, "--json");

        Assert.Equal(["kept", restoresBranch ? "new-in-branch" : "new-in-main"], Restored(Tokens).Keys);
        Assert.Empty(Losses(run, uncertain: true));
        Assert.False((bool)JsonNode.Parse(run.Output)!["access"]!["incomplete"]!);
    }

    [Theory, MemberData(nameof(Rollbacks))]
    public async Task Every_branch_of_several_rollbacks_is_read(bool namesArchive, bool compacts, int restored)
    {
        Write(_live, [.. Names("in-0 in-1 in-2 kept").Select(name => Put(Tokens, name, Writer))]);
        List<(BackupHeader Header, string File)> saved = [];
        int[] writes = [20, 2, 8];
        for (var run = 0; run < writes.Length; run++)
        {
            using var rows = RolledBack();
            Write(rows, [Revoke($"in-{run}"), Put(Tokens, $"new-in-{run}", Writer)], term: 2);
            Work(rows, compacts, writes[run]);
            saved.Add(await SaveAsync(rows));
        }

        var (header, file) = saved[restored];
        await (namesArchive ? RestoreAsync("archive", $"--to-revision={header.Revision}") : RestoreAsync(file));

        Assert.Equal(["kept", $"new-in-{restored}"], Restored(Tokens).Keys);
    }

    [Fact]
    public async Task Branches_that_part_after_the_target_are_both_read()
    {
        Write(_live, [.. Names("in-0 in-1 kept").Select(name => Put(Tokens, name, Writer))]);
        var (_, target) = await SaveAsync(_live);
        for (var run = 0; run < 2; run++)
        {
            using var rows = RolledBack();
            var (full, _) = await SaveAsync(rows);
            Write(rows, [Revoke($"in-{run}")], term: 2);
            Work(rows, compacts: false);
            await SaveAsync(rows, since: full.Revision);
        }

        await RestoreAsync(target);

        Assert.Equal(["kept"], Restored(Tokens).Keys);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Successor_of_a_rolled_back_cluster_is_not_one_of_its_lost_branch(bool restoresLost)
    {
        Write(_live, [.. Names("in-branch in-lost kept").Select(name => Put(Tokens, name, Writer))]);
        using var branch = RolledBack();
        Write(_live, Revoke("in-lost"));
        Work(_live, compacts: true, writes: restoresLost ? 10 : 1);
        Write(branch, [Revoke("in-branch")], term: 2);
        Work(branch, compacts: true);
        var (_, ofBranch) = await SaveAsync(branch);
        using var successor = await CopyAsync(ofBranch);
        File.Delete(_folder.Sub(ofBranch));
        var (_, ofLost) = await SaveAsync(_live);
        var (_, ofSuccessor) = await SaveAsync(successor.Rows, successor.Header);

        await RestoreAsync(restoresLost ? ofLost : ofSuccessor);

        Assert.Equal(["kept"], Restored(Tokens).Keys);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Successor_knows_the_branch_of_the_changes_that_it_replayed(bool restoresLost)
    {
        Write(_live, [.. Names("in-branch in-lost kept").Select(name => Put(Tokens, name, Writer))]);
        var (common, full) = await SaveAsync(_live);
        using var branch = RolledBack();
        Write(branch, [Revoke("in-branch")], term: 2);
        Work(branch, compacts: false);
        var (_, increment) = await SaveAsync(branch, since: common.Revision);
        using var successor = await CopyAsync(full, _folder.Sub(increment));
        File.Delete(_folder.Sub(increment));
        Write(_live, [Revoke("in-lost")], term: 2);
        Work(_live, compacts: false, writes: restoresLost ? 10 : 1);
        var (_, ofLost) = await SaveAsync(_live);
        var (_, ofSuccessor) = await SaveAsync(successor.Rows, successor.Header);

        await RestoreAsync(restoresLost ? ofLost : ofSuccessor);

        Assert.Equal(["kept"], Restored(Tokens).Keys);
    }

    [Fact]
    public async Task Branch_with_only_an_increment_builds_on_the_common_backup()
    {
        Write(_live, [.. Names("kept leaked rotated").Select(name => Put(Tokens, name, Writer))]);
        var (common, _) = await SaveAsync(_live);
        using var branch = RolledBack();
        Write(_live, [Revoke("leaked"), Put(Tokens, "rotated", Reader)], term: 2);
        await SaveAsync(_live, since: common.Revision);
        Write(branch, [Put(Tokens, "rotated", Rotated)], term: 2);

        var run = await RestoreAsync((await SaveAsync(branch)).File, "--json");

        Assert.Equal(["kept", "rotated"], Restored(Tokens).Keys);
        Assert.False((bool)JsonNode.Parse(run.Output)!["access"]!["incomplete"]!);
    }

    [Fact]
    public async Task Token_that_a_replayed_branch_has_created_is_kept()
    {
        Write(_live, Put(Tokens, "kept", Writer));
        var (common, full) = await SaveAsync(_live);
        using var branch = RolledBack();
        Write(_live, [Put(Tokens, "new-in-other", Writer)], term: 2);
        Work(_live, compacts: false);
        await SaveAsync(_live, since: common.Revision);
        Write(branch, [Put(Tokens, "new", Writer)], term: 2);
        var (_, increment) = await SaveAsync(branch, since: common.Revision);

        await RestoreAsync(full, _folder.Sub(increment));

        Assert.Equal(["kept", "new"], Restored(Tokens).Keys);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Right_that_was_given_anew_is_kept_or_reported_as_uncertain(bool compacts)
    {
        Write(_live, [.. Names("given made-again untouched").Select(name => Put(Tokens, name, Writer))]);
        using var copy = await CopyAsync((await SaveAsync(_live)).File);
        Write(copy.Rows, Put(Tokens, "given", Reader), Revoke("made-again"), Put(Tokens, "untouched", Reader));
        await SaveAsync(copy.Rows, copy.Header);
        Write(_live, Put(Tokens, "given", Reader), Revoke("made-again"));
        Write(_live, Put(Tokens, "given", Writer), Put(Tokens, "made-again", Rotated));
        Work(_live, compacts);

        var run = await RestoreAsync((await SaveAsync(_live)).File, "--json");

        Assert.Equal(compacts ? ["given", "made-again"] : [], Losses(run, uncertain: true));
        Assert.Equal(["untouched"], Losses(run, uncertain: false));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Revocation_before_the_target_counts_unless_given_anew(bool namesArchive)
    {
        Write(_live, [.. Names("edited leaked made-again rotated").Select(name => Put(Tokens, name, Writer))]);
        var (first, monday) = await SaveAsync(_live);
        using var successor = await CopyAsync(monday);
        Write(successor.Rows, [.. Names("edited leaked made-again rotated").Select(Revoke)]);
        await SaveAsync(successor.Rows, successor.Header);
        Write(_live, Revoke("made-again"));
        Write(_live, Put(Tokens, "edited", Reader), Put(Tokens, "made-again", Writer), Put(Tokens, "rotated", Rotated));
        var (_, file) = await SaveAsync(_live);

        await (namesArchive ? RestoreAsync("archive", "--history", BackupOwner.Of(first).History) : RestoreAsync(file));

        Assert.Equal(["made-again", "rotated"], Restored(Tokens).Keys);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Secret_stays_revoked_although_its_revision_was_shifted(bool compacts)
    {
        _hasTimelines = false;
        Write(_live, Put(Tokens, "before", Writer));
        using var copy = UnrecordedCopy((await SaveAsync(_live)).File, Keep);
        Work(_live, compacts: false, writes: 2);
        foreach (var name in Names(compacts ? "revoked rotated kept" : "kept rotated revoked"))
        {
            Write(_live, Put(Tokens, name, Writer));
            Write(copy.Rows, Put(Tokens, name, Writer));
        }

        var (_, file) = await SaveAsync(_live);
        Write(copy.Rows, [Revoke("revoked"), Put(Tokens, "rotated", Rotated)], term: 2);
        Work(copy.Rows, compacts);
        await SaveAsync(copy.Rows, copy.Header);

        await RestoreAsync(file);

        Assert.Equal(["before", "kept"], Restored(Tokens).Keys);
    }

    [Fact]
    public async Task User_with_a_long_password_keeps_its_roles()
    {
        TokenRow[] users =
        [
            _writer with
            {
                Roles = [new("a", 1)],
            },
            _writer with
            {
                Right = Right.Monitor,
                IsRoleImplicit = true,
            },
        ];

        await RestoreBeforeAsync(
            Tokens,
            [.. users.Select(user => user.ToJson())],
            [.. users.Select(user => (user with { Hash = [.. TokenRow.HashOf("new")] }).ToJson())]
        );

        var left = Restored(Tokens).Values.Select(row => TokenRow.Read(row)).ToList();
        Assert.Equal([1, 0], left.Select(user => user.Roles.Length));
        Assert.DoesNotContain(left, user => user.MatchesSecret("secret") || user.MatchesSecret("new"));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task User_that_is_stored_like_a_token_keeps_its_role(bool hasEtcdClients)
    {
        var header = BackupFiles.Header with { EtcdClients = hasEtcdClients };
        Write(_live, Put(Tokens, "root", Admin));
        var (_, target) = await SaveAsync(_live, header);
        Write(_live, Put(Tokens, "root", (TokenRow.Read(Rotated) with { Right = Right.Admin }).ToJson()));
        await SaveAsync(_live, header);

        await RestoreAsync(target);

        var left = Restored(Tokens).Values.Select(row => TokenRow.Read(row)).ToList();
        Assert.Equal(hasEtcdClients ? [Right.Admin] : [], left.Select(user => user.Right));
        Assert.DoesNotContain(left, user => user.MatchesSecret("secret") || user.MatchesSecret("new"));
    }

    [Fact]
    public async Task Backup_of_any_name_beside_the_named_one_is_read()
    {
        Write(_live, Put(Tokens, "leaked", Writer));
        await FullAsync("monday");
        await RevokeAsync("leaked", file: "tuesday");
        File.Move(_folder.Sub("tuesday.raftbackup"), _folder.Sub("tuesday.backup"));

        await RestoreAsync("monday.raftbackup");

        Assert.Empty(Restored(Tokens));
    }

    [Fact]
    public async Task Unreadable_incarnation_is_known_up_to_no_time()
    {
        Write(_live, Put(Tokens, "kept", Writer));
        var (_, monday) = await SaveAsync(_live);
        using var copy = await CopyAsync(monday);
        var corrupt = _folder.Sub((await SaveAsync(copy.Rows, copy.Header)).File);
        BitRot.Flip(corrupt, new FileInfo(corrupt).Length - 70);
        Write(copy.Rows, Put("kv", "a", [1]));
        await SaveAsync(copy.Rows, copy.Header, since: 1);

        var access = JsonNode.Parse((await RestoreAsync(monday, "--json")).Output)!["access"]!;

        Assert.True((bool)access["incomplete"]!);
        Assert.Equal("1970-01-01T00:00:00.000Z", (string?)access["knownUpTo"]![1]!["time"]);
    }

    /// <summary>Opens a copy of the live rows, as they are now.</summary>
    private RowStore RolledBack()
    {
        var folder = _folder.Sub($"{Guid.NewGuid():n}");
        _live.Checkpoint(folder);
        return RowStore.Open(folder);
    }
}
