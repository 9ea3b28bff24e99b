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
    public static MatrixTheoryData<string, bool, bool> Branches =>
        new(["archive", "files", "unnamed"], [false, true], [false, true]);

    [Theory, MemberData(nameof(Branches))]
    public async Task Cluster_on_rolled_back_disks_is_another_incarnation(
        string form,
        bool restoresBranch,
        bool isAhead
    )
    {
        var ofMain = BackupFiles.Header with { HistoryId = "4444444444444444" };
        var ofBranch = ofMain with { Branch = form == "unnamed" ? null : "0e1e2e3e" };
        Write(_live, [.. Names("in-branch in-main kept").Select(name => Put(Tokens, name, Writer))]);
        await SaveAsync(_live, ofMain);
        _live.Checkpoint(_folder.Sub("snapshot"));
        Write(_live, [Revoke("in-main"), Put(Tokens, "new-in-main", Writer)], term: 2);
        Work(_live, compacts: false);
        var main = await SaveAsync(_live, ofMain);
        using var rolledBack = RowStore.Open(_folder.Sub("snapshot"));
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
        _stateVersion = 0;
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
}
