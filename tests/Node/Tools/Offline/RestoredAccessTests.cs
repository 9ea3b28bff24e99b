using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Backups.Age;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Tools.Offline.AccessWorld;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>A restore disables the tokens, roles and issuers that a later file shows as changed or gone.</summary>
public sealed partial class RestoredAccessTests : IDisposable
{
    private const string Issuers = SystemTables.Issuers;
    private const string Roles = SystemTables.Roles;

    private readonly AccessWorld _world = new();
    private readonly AccessWorld.Cluster _live;

    public RestoredAccessTests() => _live = _world.Start();

    public static MatrixTheoryData<bool, bool> TwoFlags => new([false, true], [false, true]);

    public void Dispose() => _world.Dispose();

    [Theory, InlineData("--to-revision"), InlineData("--to-time")]
    public async Task Archive_keeps_a_revoked_token_out_and_a_later_one_gone(string target)
    {
        using var store = new FolderStore(_world.Archive);
        await using var node = await ArchivingNode.CreateAsync();
        void Do(params Operation[] all) => node.Node.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of(all)));
        Do(Tokens("kept leaked"));
        node.Start(store);
        await node.CatchUpAsync();
        var good = await node.ArchiveAsync("a");
        _ = ArchivingNode.TimeAfter(good.Time + 1000);
        Do(Token("attacker"), Revoke("leaked"));
        var end = await node.ArchiveAsync("b");
        await node.StopAsync();

        var data = _world.NewPath();
        var to =
            target == "--to-time" ? RestorableRange.Format(UnixTime.FromMicroseconds(good.Time)) : $"{good.Revision}";
        var run = await ArchivingNode.RunAsync("restore", _world.Archive, target, to, "--data", data, "--node", "n1");

        Assert.Equal("kept", _world.Open(data, run).Enabled());
        const string Line = "disabled   token leaked was deleted later. To enable it: raftctl token enable leaked\n";
        Assert.Contains(Line, run.Output, StringComparison.Ordinal);
        Assert.Contains($"known up to revision {end.Revision}, ", run.Output, StringComparison.Ordinal);
        var full = BackupInput.Of(Directory.GetFiles(_world.Archive, "*.raftbackup")[0]);
        Assert.Equal(AccessSummary.FileName, full.ReadHeader().Files[0].Name);
        Assert.Empty(Directory.GetFiles(data, AccessSummary.FileName, SearchOption.AllDirectories));
    }

    [Theory, MemberData(nameof(TwoFlags))]
    public async Task Change_that_is_undone_between_full_backups_disables(bool listsAccess, bool compacts)
    {
        _world.ListsAccess = listsAccess;
        var role = new RoleRow([new([1], End: null, Reads: true, Writes: true)]).ToJson();
        var monday = await _live.Write([.. Tokens("eve kept"), Put(Roles, "pay", role), Define("id")]).SaveAsync();
        _live.Write(Token("eve", Reader), Put(Roles, "pay", new RoleRow([]).ToJson()), Define("id", "'tokenType':'x'"));
        await _live.Write(Token("eve"), Put(Roles, "pay", role), Define("id")).Work(compacts).SaveAsync();

        var restored = await _world.RestoreAsync(monday);

        Assert.Equal(("kept", "", ""), (restored.Enabled(), restored.Enabled(Roles), restored.Enabled(Issuers)));
        Assert.Equal(
            ["raftctl token enable eve", "raftctl token enable-role pay", "raftctl issuer enable id"],
            restored.Access.GetProperty("changes").EnumerateArray().Select(one => $"{one.GetProperty("enable")}")
        );
        Assert.Equal((_live.Revision, false), (restored.KnownUpTo, restored.IsIncomplete));
    }

    [Fact]
    public async Task Rows_of_a_later_full_backup_are_not_read()
    {
        var monday = await _live.Write(Tokens("kept leaked")).SaveAsync();
        var tuesday = await _live.Write(Revoke("leaked")).SaveAsync();
        BitRot.Flip(tuesday, new FileInfo(tuesday).Length - 70);

        var restored = await _world.RestoreAsync(monday);

        Assert.Equal(("kept", ""), (restored.Enabled(), restored.Run.Error));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Any_later_change_disables_and_the_row_stays_as_it_was(bool isIncremental)
    {
        var user = Writer with { Password = new("00", 1), Roles = [new("a", 1), new("b", 1)] };
        (TokenRow Before, TokenRow Later)[] cases =
        [
            (Writer, Rotated),
            (Writer, Reader),
            (Reader, Writer),
            (Writer, Writer with { Right = Right.Site }),
            (Writer, Writer with { Without = Capability.Leases }),
            (Writer, Writer with { Expires = DateTimeOffset.UnixEpoch }),
            (user, user with { Roles = [new("b", 1)] }),
            (user, user with { Hash = Rotated.Hash }),
        ];
        var full = await _live.Write([.. cases.Select((one, at) => Token($"{at}", one.Before))]).SaveAsync();
        _live.Write([.. cases.Select((one, at) => Token($"{at}", one.Later))]);
        await _live.SaveAsync(since: isIncremental ? 1 : null);

        var restored = await _world.RestoreAsync(full);

        Assert.Equal(
            cases.Select(one => (one.Before with { IsDisabled = true }).ToJson()),
            cases.Select((_, at) => restored.TokenOf($"{at}").ToJson())
        );
    }

    [Fact]
    public async Task Disabled_token_keeps_the_lower_of_its_limits()
    {
        var full = await _live.Write(Token("web", Writer with { Limits = new(5, 9, null, null) })).SaveAsync();
        await _live.SaveChangeAsync(Token("web", Writer with { Limits = new(7, 2, null, 3) }));

        var token = (await _world.RestoreAsync(full)).TokenOf("web");

        Assert.Equal((true, new CallerLimits(5, 2, null, 3)), (token.IsDisabled, token.Limits));
    }

    [Theory, MemberData(nameof(TwoFlags))]
    public async Task Issuer_takes_later_denials_and_loses_withdrawn_keys(bool isIncremental, bool compacts)
    {
        var (old, kept) = (new TestKey("old").Jwk(), new TestKey("kept").Jwk());
        _live.Write(Define("id", "'deny':['a']", $"'fetched':{{'keys':[{old},{kept}]}}"));
        var full = await _live.SaveAsync();
        _live.Write(Define("id", "'deny':['a']", $"'fetched':{{'keys':[{kept}]}},'error':'timeout'"));
        _live.Write(Define("id", "'deny':['b']", $"'fetched':{{'keys':[{kept}]}}"));
        _ = isIncremental ? await _live.SaveAsync(since: 1) : null;
        await _live.Work(compacts).SaveAsync();

        var issuer = Issuer.Read((await _world.RestoreAsync(full)).Rows.Row("id", table: Issuers)!);

        Assert.Equal(["a", "b"], issuer.Definition.Deny.Order(StringComparer.Ordinal));
        Assert.Equal(["kept"], issuer.Keys.Ids);
        Assert.Equal(compacts && !isIncremental, issuer.IsDisabled);
    }

    [Fact]
    public async Task Issuer_that_cannot_deny_more_subjects_is_disabled()
    {
        var many = string.Join(',', Enumerable.Range(0, IssuerDefinition.MaxDenied).Select(at => $"'{at}'"));
        var full = await _live.Write(Define("id", $"'deny':[{many}]")).SaveAsync();
        await _live.SaveChangeAsync(Define("id", "'deny':['eve']"));

        Assert.True(Issuer.Read((await _world.RestoreAsync(full)).Rows.Row("id", table: Issuers)!).IsDisabled);
    }

    [Fact]
    public async Task Full_backup_crosses_a_gap_between_incremental_ones()
    {
        var monday = await _live.Write(Tokens("after before in-gap kept made-again")).SaveAsync();
        await _live.SaveChangeAsync(Revoke("before"));
        await _live.Write(Revoke("in-gap"), Revoke("made-again")).Write(Token("made-again")).SaveAsync();
        await _live.SaveChangeAsync(Revoke("after"));

        var restored = await _world.RestoreAsync(monday);

        Assert.Equal(("kept", _live.Revision, false), (restored.Enabled(), restored.KnownUpTo, restored.IsIncomplete));
    }

    [Theory, InlineData(1), InlineData(10)]
    public async Task Corrupt_files_limit_what_is_known_but_not_what_is_read(int count)
    {
        var full = await _live.Write(Tokens("first kept last")).SaveAsync();
        await _live.SaveChangeAsync(Revoke("first"));
        for (var at = 0; at < count; at++)
        {
            var corrupt = await _live.SaveChangeAsync(Token($"other{at}"));
            BitRot.Flip(corrupt, new FileInfo(corrupt).Length - 70);
        }

        await _live.SaveChangeAsync(Revoke("last"));

        var restored = await _world.RestoreAsync(full);

        Assert.Equal(("kept", 2L, true), (restored.Enabled(), restored.KnownUpTo, restored.IsIncomplete));
        Assert.Contains("REVOKED TOKENS MAY WORK AGAIN", restored.Run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("by-hand.raftbackup", false, true), InlineData("by-hand.age", true, true)]
    [InlineData("by-hand", false, true), InlineData("by-hand", false, false)]
    public async Task Backup_that_was_saved_by_hand_is_read(string name, bool isEncrypted, bool namesArchive)
    {
        Needs.ChaCha20();
        var full = await _live.Write(Tokens("kept leaked")).SaveAsync();
        var (later, key) = (await _live.Write(Revoke("leaked")).SaveAsync(), _world.NewPath());
        var bytes = File.ReadAllBytes(later);
        File.Delete(later);
        File.WriteAllBytes(
            Path.Combine(_world.Archive, name),
            isEncrypted ? await AgeFiles.EncryptAsync(bytes) : bytes
        );
        File.WriteAllText(Path.Combine(_world.Archive, "notes.txt"), "not a backup");
        File.WriteAllText(key, AgeFiles.PrivateKey);

        var restored = await _world.RestoreAsync(namesArchive ? _world.Archive : full, "--identity", key);

        Assert.Equal(("kept", ""), (restored.Enabled(), restored.Run.Error));
    }

    [Theory, InlineData("tokens"), InlineData("certificates"), InlineData("tls")]
    public async Task Protection_that_was_turned_on_later_is_required(string added)
    {
        _live.Header = _live.Header with { RequiresTokens = added != "tokens" };
        var monday = await _live.Work(compacts: false).SaveAsync();
        var self = _live.Header.Members[0];
        _live.Header = _live.Header with
        {
            RequiresTokens = true,
            RequiresClientCertificates = added == "certificates",
            Members = [added == "tls" ? self with { Url = "https://127.0.0.1:8002" } : self],
        };
        await _live.SaveAsync();

        var required = (await _world.RestoreAsync(monday)).Protection;

        Assert.Equal(
            (true, added != "tokens", added == "certificates"),
            (required.AdminTokenFile is not null, required.RequiresTls, required.TlsClientRequired)
        );
        var withoutCertificates = new LastStart { AdminTokenFile = "token" }.WithTls();
        Assert.Equal(added == "certificates", required.DroppedBy(withoutCertificates, asksForHttp: false).Any());
    }

    [Fact]
    public async Task Only_revocations_of_later_tokens_stay_known_to_the_sites()
    {
        var full = await _live.Write(Token("web")).SaveAsync();
        var ofWeb = $"token/web/{JsonNode.Parse(Writer.ToJson())!["sha256"]}";
        string[] keys = ["notice/1", "notices", "token/later", ofWeb];
        await _live.SaveChangeAsync([.. keys.Select(key => Put(SystemTables.Revoked, key, "{}"u8.ToArray()))]);
        await _live.SaveChangeAsync(Revoke("web"));

        var restored = await _world.RestoreAsync(full);

        Assert.Equal(("", "token/later"), (restored.Enabled(), restored.Enabled(SystemTables.Revoked)));
    }

    [Fact]
    public async Task Full_disk_gives_its_exit_code_and_advice()
    {
        var (data, full) = (_world.NewPath(), OperatingSystem.IsWindows() ? unchecked((int)0x80070070) : 28);
        var file = await _live.Work(compacts: false).SaveAsync();
        using var error = new StringWriter();

        var code = await BackupCommand.ReportErrorsAsync(
            error,
            () => RestoreAsync(file, data, () => throw new IOException("No space left on device", full))
        );

        Assert.Equal((6, false), (code, Directory.Exists(data)));
        Assert.Contains("Free space on that disk", error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Directory_of_a_killed_restore_says_to_restore_again()
    {
        var (data, killed) = (_world.NewPath(), _world.NewPath());
        var file = await _live.Work(compacts: false).SaveAsync();

        Assert.Equal(0, await RestoreAsync(file, data, CopyWhatAKillLeaves));

        Assert.EndsWith(
            "empty it, and restore again",
            DataFolder.Open(killed, out _)!.Message,
            StringComparison.Ordinal
        );
        (await ArchivingNode.RunAsync("restore", file, "--data", killed, "--node", "n1")).Fails(3, "empty it");
        File.Delete(Path.Combine(data, DataFolder.IdentityName));
        Assert.Contains("Put the file back", DataFolder.Open(data, out _)!.Message, StringComparison.Ordinal);

        void CopyWhatAKillLeaves()
        {
            Array.ForEach(Directory.GetDirectories(data), one => Directory.CreateDirectory(InKilled(one)));
            Array.ForEach(Directory.GetFiles(data), one => File.Create(InKilled(one)).Dispose());
        }

        string InKilled(string path) => Path.Combine(killed, Path.GetFileName(path));
    }

    /// <summary>Restores a file, and does something just before that is read.</summary>
    private static async Task<int> RestoreAsync(string file, string data, Action meanwhile)
    {
        var input = BackupInput.Of(file) with
        {
            OpenStream = () =>
            {
                meanwhile();
                return BackupInput.OpenFile(file);
            },
        };
        using var location = new BackupLocation(OfflineArguments.Read([file], [], [], out _), TextWriter.Null);
        var restore = new BackupRestore(data, "n1", "http://127.0.0.1:8001", "127.0.0.1:7001", null);
        return (await restore.RunAsync(new BackupChain([input], default), location)).Fault?.Code ?? 0;
    }
}
