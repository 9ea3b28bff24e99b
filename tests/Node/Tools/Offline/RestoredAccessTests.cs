using System.Collections.Immutable;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>A restore repeats the later revocations and reductions of rights, and no later grant.</summary>
public sealed partial class RestoredAccessTests : IDisposable
{
    private const string Tokens = SystemTables.Tokens;

    private static readonly TokenRow _writer = new(Right.Write, [], [.. TokenRow.HashOf("secret")]);
    private static readonly string[] _keys = [new TestKey("a").Jwk(), new TestKey("b").Jwk()];

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _live;

    public RestoredAccessTests() => _live = RowStore.Open(_folder.Sub("live"));

    private string Data => _folder.Sub("data");

    public void Dispose()
    {
        _live.Dispose();
        _folder.Dispose();
    }

    [Theory, InlineData("--to-revision"), InlineData("--to-time")]
    public async Task Archive_keeps_a_token_revoked_and_a_later_one_gone(string target)
    {
        using var store = new FolderStore(_folder.Sub("archive"));
        await using var node = await ArchivingNode.CreateAsync();
        void Do(Operation change) => node.Node.Consensus.Apply(EntryCodec.EncodeTransaction(Transaction.Of(change)));
        Do(Put(Tokens, "leaked", _writer.ToJson()));
        Do(Put(Tokens, "kept", _writer.ToJson()));
        node.Start(store);
        await node.CatchUpAsync();
        var good = await node.ArchiveAsync("a");
        _ = ArchivingNode.TimeAfter(good.Time + 1000);
        Do(Put(Tokens, "attacker", _writer.ToJson()));
        await node.ArchiveAsync("b");
        Do(new Operation.Delete(Tokens, Bytes("leaked")));
        var end = await node.ArchiveAsync("c");
        await node.StopAsync();

        var time = RestorableRange.Format(UnixTime.FromMicroseconds(good.Time));
        var run = await RestoreAsync("archive", target, target == "--to-time" ? time : $"{good.Revision}");

        Assert.Equal(["kept"], Restored(Tokens).Keys);
        Assert.Equal(["a"], Restored("kv").Keys);
        Assert.Contains("revoked    token leaked: it was deleted\n", run.Output, StringComparison.Ordinal);
        Assert.Contains($"known up to revision {end.Revision}, ", run.Output, StringComparison.Ordinal);
        Assert.Contains("--admin-token-file", run.Output, StringComparison.Ordinal);
    }

    [Theory, InlineData("--keep-revision"), InlineData("--raise-revision"), InlineData("--skip-revisions")]
    public async Task Newest_full_backup_beside_the_named_one_crosses_a_gap(string revisions)
    {
        string[] names = ["before", "in-gap", "made-again", "after", "kept"];
        _live.Do([.. names.Select(name => Put(Tokens, name, _writer.ToJson()))]);
        await FullAsync("monday");
        await RevokeAsync("before", file: "first");
        _live.Do(new Operation.Delete(Tokens, Bytes("in-gap")), new Operation.Delete(Tokens, Bytes("made-again")));
        _live.Do(Put(Tokens, "made-again", _writer.ToJson()));
        await FullAsync("tuesday");
        await RevokeAsync("after", file: "last");

        var run = await RestoreAsync("monday.raftbackup", revisions);

        Assert.Equal(["kept"], Restored(Tokens).Keys);
        Assert.Contains($"known up to revision {_live.Applied.Revision}, ", run.Output, StringComparison.Ordinal);
        Assert.Equal(["log", "store"], Directory.GetDirectories(Data).Select(Path.GetFileName).Order());
    }

    [Fact]
    public async Task Corrupt_later_file_limits_what_is_known_but_not_what_is_read()
    {
        string[] names = ["first", "second", "third"];
        _live.Do([.. names.Select(name => Put(Tokens, name, _writer.ToJson()))]);
        await FullAsync("full");
        foreach (var name in names)
        {
            await RevokeAsync(name, file: name);
        }

        var corrupt = _folder.Sub("second.raftbackup");
        BitRot.Flip(corrupt, new FileInfo(corrupt).Length - 70);

        var run = await RestoreAsync("full.raftbackup");

        Assert.Equal(["second"], Restored(Tokens).Keys);
        Assert.Contains("known up to revision 2, ", run.Output, StringComparison.Ordinal);
        Assert.Contains("MAY WORK AGAIN: some of the revisions 3 to 3", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Files_behind_many_corrupt_ones_are_read_and_a_later_grant_is_not()
    {
        _live.Do(Put(Tokens, "lowered", _writer.ToJson()));
        await FullAsync("full");
        for (var at = 0; at < 10; at++)
        {
            await ChangeAsync(Put(Tokens, $"other{at}", _writer.ToJson()), file: $"{at}");
            var corrupt = _folder.Sub($"{at}.raftbackup");
            BitRot.Flip(corrupt, new FileInfo(corrupt).Length - 70);
        }

        await ChangeAsync(Put(Tokens, "lowered", (_writer with { Right = Right.Read }).ToJson()), file: "lowered");
        _live.Do(Put(Tokens, "lowered", _writer.ToJson()));
        await FullAsync("newest");

        var run = await RestoreAsync("full.raftbackup", "--json");

        Assert.Equal(Right.Read, TokenRow.Read(Restored(Tokens)["lowered"]).Right);
        var access = JsonNode.Parse(run.Output)!["access"]!;
        Assert.Equal(
            (true, "lowered", _live.Applied.Revision),
            (
                (bool)access["repeated"]!,
                (string)access["changes"]![0]!["name"]!,
                (long)access["knownUpTo"]![0]!["revision"]!
            )
        );
        Assert.DoesNotContain("MAY WORK AGAIN", run.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Revocations_of_a_later_incarnation_are_repeated(bool namesArchive)
    {
        string[] names = ["at-once", "later", "kept"];
        _live.Do([.. names.Select(name => Put(Tokens, name, _writer.ToJson()))]);
        _live.Checkpoint(_folder.Sub("second"));
        _live.Do(Entries.Put("a", "1"));
        _live.Do(Put(Tokens, "never-there", _writer.ToJson()));
        var (first, file) = await ArchiveAsync(_live, BackupFiles.Header);

        // It uses the revisions 2 and 3 anew.
        using var second = RowStore.Open(_folder.Sub("second"));
        var ofSecond = first with
        {
            ClusterId = "2222222222222222",
            Epoch = 2,
            CreatedAt = first.CreatedAt.AddHours(1),
        };
        Write(second, Revoke("at-once"));
        await ArchiveAsync(second, ofSecond);
        second.Do(new Operation.Delete(Tokens, Bytes("later")));
        await ArchiveAsync(second, ofSecond, since: 2);

        // A cluster of another name does not count.
        second.Do(new Operation.Delete(Tokens, Bytes("kept")));
        await ArchiveAsync(second, ofSecond with { Cluster = "staging", ClusterId = "3333333333333333" });

        var run = namesArchive
            ? await RestoreAsync("archive", "--history", BackupOwner.Of(first).History)
            : await RestoreAsync(file);

        Assert.Equal(["kept", "never-there"], Restored(Tokens).Keys);
        Assert.Contains(
            "in raft-2222222222222222-e2 are known up to revision 3, ",
            run.Output,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("MAY WORK AGAIN", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Busy_test_copy_of_an_older_backup_revokes_nothing()
    {
        _live.Do(Put(Tokens, "monday", _writer.ToJson()));
        _live.Checkpoint(_folder.Sub("copy"));
        _live.Do(Put(Tokens, "tuesday", _writer.ToJson()), Put(SystemTables.Issuers, "id", IssuerOf("'deny':[]")));
        var (first, file) = await ArchiveAsync(_live, BackupFiles.Header);
        using var copy = RowStore.Open(_folder.Sub("copy"));

        // The copy has a leader of its own, and so its own timeline.
        var put = EntryCodec.EncodeTransaction(Entries.Put("a", "1"));
        copy.Apply(copy.Applied.Index + 1, 2, EntryCodec.ComposeEntry(new(0, 7), copy.Applied.Time + 1, put));
        copy.Do(Entries.Put("a", "2"));
        var later = first.CreatedAt.AddHours(1);
        await ArchiveAsync(copy, first with { ClusterId = "2222222222222222", Epoch = 2, CreatedAt = later });

        await RestoreAsync(file);

        Assert.Equal(["monday", "tuesday"], Restored(Tokens).Keys);
        Assert.Single(Restored(SystemTables.Issuers));
    }

    [Fact]
    public async Task Incarnation_that_shares_no_token_still_revokes()
    {
        _live.Do(Put(SystemTables.Issuers, "id", IssuerOf("'deny':[]")));
        _live.Checkpoint(_folder.Sub("second"));
        _live.Do(Put(Tokens, "never-there", _writer.ToJson()));
        var (first, file) = await ArchiveAsync(_live, BackupFiles.Header);
        using var second = RowStore.Open(_folder.Sub("second"));
        var ofSecond = first with
        {
            ClusterId = "2222222222222222",
            Epoch = 2,
            CreatedAt = first.CreatedAt.AddHours(1),
        };
        await ArchiveAsync(second, ofSecond);
        second.Do(new Operation.Delete(SystemTables.Issuers, Bytes("id")));
        await ArchiveAsync(second, ofSecond, since: 1);

        await RestoreAsync(file);

        Assert.Empty(Restored(SystemTables.Issuers));
        Assert.Equal(["never-there"], Restored(Tokens).Keys);
    }

    [Theory]
    [InlineData(true, false, "--admin-token-file")]
    [InlineData(false, true, "--tls-client-required")]
    public async Task Authentication_that_was_turned_on_later_stays_on(bool tokens, bool certificates, string option)
    {
        _live.Do(Entries.Put("a", "1"));
        var (open, _) = await ArchiveAsync(_live, BackupFiles.Header);
        _live.Do(Entries.Put("a", "2"));
        var secured = open with
        {
            RequiresTokens = tokens,
            RequiresClientCertificates = certificates,
            CreatedAt = open.CreatedAt.AddHours(1),
        };
        await ArchiveAsync(_live, secured);

        var run = await RestoreAsync("archive", "--to-revision", "1");

        Assert.Contains(option, run.Output, StringComparison.Ordinal);
        var identity = NodeIdentity.Read(File.ReadAllBytes(Path.Combine(Data, DataFolder.IdentityName)))!;
        Assert.True(identity.LastStart!.Authenticates);
    }

    [Fact]
    public async Task Later_grants_alone_add_no_revision()
    {
        var reader = _writer with { Right = Right.Read, On = Scopes("kv/a/"), Expires = DateTimeOffset.UnixEpoch };
        await RestoreBeforeAsync(Tokens, [reader.ToJson()], [_writer.ToJson()]);

        Assert.Equal(reader.ToJson(), Restored(Tokens)["0"]);
        Assert.Equal(1, RowStore.PositionOf(Path.Combine(Data, StorePointer.First.Folder)).Revision);
    }

    [Fact]
    public async Task Token_keeps_what_both_versions_allow()
    {
        var user = _writer with { Password = new("c2FsdA", 1), Roles = [new("a", 1), new("b", 1)] };
        var limited = _writer with { Without = Capability.Leases, Limits = new(5, null, null, null) };
        var expiring = _writer with { Expires = DateTimeOffset.UnixEpoch };
        ImmutableArray<byte> other = [.. TokenRow.HashOf("other")];
        (TokenRow Before, TokenRow Later, TokenRow? Left)[] cases =
        [
            (_writer, _writer with { Hash = other }, null),
            (_writer, _writer with { Right = Right.Site }, null),
            (_writer with { Right = Right.Admin }, On("kv/a/"), On("kv/a/")),
            (
                On("kv/a/", "t"),
                On("kv", "t/x") with
                {
                    Right = Right.Read,
                },
                On("kv/a/", "t/x") with
                {
                    Right = Right.Read,
                }
            ),
            (On("kv/a/"), On("kv/b/"), On("kv/a/") with { Right = Right.Monitor }),
            (expiring, limited, limited with { Expires = expiring.Expires }),
            (_writer, expiring, expiring),
            (user, user with { Roles = [new("b", 1), new("c", 1)] }, user with { Roles = [new("b", 1)] }),
        ];

        await RestoreBeforeAsync(
            Tokens,
            [.. cases.Select(one => one.Before.ToJson()), user.ToJson()],
            [.. cases.Select(one => one.Later.ToJson()), (user with { Hash = other }).ToJson()]
        );

        var left = Restored(Tokens);
        Assert.Equal(
            cases.Select(one => TextOf(one.Left?.ToJson())),
            cases.Select((_, at) => TextOf(left.GetValueOrDefault($"{at}")))
        );
        var locked = TokenRow.Read(left[$"{cases.Length}"]);
        Assert.Equal(
            (false, false, 2),
            (locked.MatchesSecret("secret"), locked.MatchesSecret("other"), locked.Roles.Length)
        );

        static TokenRow On(params string[] scopes) => _writer with { On = Scopes(scopes) };
    }

    [Fact]
    public async Task Role_permits_exactly_what_both_versions_permit()
    {
        var random = new Random(1);
        byte[][] keys =
        [
            [0],
            .. "a b c d e".Split(' ').Select(key => Encoding.UTF8.GetBytes(key)),
        ];
        var (before, later) = (Draw(), Draw());

        await RestoreBeforeAsync(SystemTables.Roles, before, later);

        var left = Restored(SystemTables.Roles);
        var probes =
            from at in Enumerable.Range(0, before.Length)
            from key in keys.SelectMany(key => (byte[][])[key, [.. key, 1]])
            from writes in (bool[])[false, true]
            select (at, key, writes);
        foreach (var (at, key, writes) in probes)
        {
            bool Permits(byte[] role) =>
                RoleRow.Read(role).Permissions.Any(one => one.Keys.Contains(key) && (writes ? one.Writes : one.Reads));
            Assert.True(
                (Permits(before[at]) && Permits(later[at])) == Permits(left[$"{at}"]),
                $"{TextOf(before[at])} and {TextOf(later[at])} gave {TextOf(left[$"{at}"])}"
            );
        }

        byte[][] Draw() =>
            [
                .. Enumerable
                    .Range(0, 300)
                    .Select(_ =>
                        Enumerable.Range(0, 3).Aggregate(new RoleRow([]), (role, _) => role.With(Permission()))
                    )
                    .Select(role => role.ToJson()),
            ];

        KeyPermission Permission()
        {
            var (start, kind) = (random.Next(keys.Length - 1), random.Next(3));
            byte[]?[] ends = [null, [], keys[random.Next(start + 1, keys.Length)]];
            return new(keys[start], ends[random.Next(3)], Reads: kind != 0, Writes: kind != 1);
        }
    }

    [Fact]
    public async Task Issuer_keeps_what_both_versions_allow()
    {
        const string Staff = "{'role':'write','when':{'group':'staff'}}";
        const string Own = "{'role':'write','on':['notes/{sub}/'],'leases':true}";
        (string Before, string Later, string? Left)[] cases =
        [
            ("'deny':['a']", "'deny':['b']", "'deny':['a','b']"),
            (
                $"'rules':[{Staff},{Own}]",
                $"'rules':[{Own},{{'role':'admin','when':{{'sub':'evil'}}}}]",
                $"'rules':[{{'role':'write','when':{{'group':'staff'}},'on':['notes/{{sub}}/'],'leases':true}},{Own}]"
            ),
            ("'rules':[{'role':'admin'}]", $"'rules':[{Staff}]", $"'rules':[{Staff}]"),
            (
                $"'rules':[{Own}]",
                "'rules':[{'role':'read','on':['notes']}]",
                "'rules':[{'role':'read','on':['notes/{sub}/']}]"
            ),
            ($"'rules':[{Own}]", "'rules':[{'role':'monitor'}]", "'rules':[]"),
            ($"'rules':[{Own}]", "'rules':[{'role':'admin'}],'otherAudiences':['x']", $"'rules':[{Own}]"),
            ("'otherAudiences':['x']", "'audience':'x'", "'audience':'x','otherAudiences':[]"),
            ("'deny':[]", "'tokenType':'at+jwt'", "'deny':[],'tokenType':'at+jwt'"),
            (
                "'limits':{'open':9,'requests':5}",
                "'limits':{'open':3,'requests':7}",
                "'limits':{'open':3,'requests':5}"
            ),
            ($"'rules':[{Own}]", $"'rules':[{Own}],'limits':{{'open':999}}", $"'rules':[{Own}]"),
            ($"'rules':[{Own}],'limits':{{'open':999}}", $"'rules':[{Own}]", $"'rules':[{Own}],'limits':{{'open':64}}"),
            (
                "'rules':[{'role':'read'}]",
                "'rules':[{'role':'read','limits':{'open':2}}]",
                "'rules':[{'role':'read','limits':{'open':2}}]"
            ),
            (
                $"'rules':[{Own}]",
                $"'rules':[{Own}],'subjectLimits':{{'a':{{'open':1}},'b':{{'open':999}}}}",
                $"'rules':[{Own}],'subjectLimits':{{'a':{{'open':1}}}}"
            ),
            (KeySet(0, 1), KeySet(1), KeySet(1)),
            (KeySet(0), KeySet(1), null),
            ("'deny':[]", "'keysUrl':'https://other.example/keys'", null),
            ("'deny':[]", "'audience':'other'", null),
        ];

        await RestoreBeforeAsync(
            SystemTables.Issuers,
            [.. cases.Select(one => IssuerOf(one.Before)), IssuerOf("'deny':[]", fetched: KeySet(0, 1))],
            [.. cases.Select(one => IssuerOf(one.Later)), IssuerOf("'deny':[]", fetched: KeySet(1))]
        );

        var left = Restored(SystemTables.Issuers).ToDictionary(one => one.Key, one => JsonNode.Parse(one.Value)!);
        foreach (var (at, (_, _, expected)) in cases.Index())
        {
            var found = left.GetValueOrDefault($"{at}")?["definition"];
            var wanted = expected is null ? null : JsonNode.Parse(IssuerOf(expected))!["definition"];
            Assert.True(JsonNode.DeepEquals(wanted, found), $"case {at} gave {found}");
        }

        Assert.Equal("b", (string?)Assert.Single(left[$"{cases.Length}"]["fetched"]!["keys"]!.AsArray())!["kid"]);
    }

    [Fact]
    public async Task Later_revocation_of_a_later_token_stays_known_to_the_sites()
    {
        _live.Do(Put(Tokens, "kept", _writer.ToJson()));
        await FullAsync("full");
        _live.Do(Put(SystemTables.Revoked, "token/later", """{"at":1}"""u8.ToArray()));
        await BackupFiles.IncrementAsync(_live, since: 1, _folder.Sub("later.raftbackup"));

        await RestoreAsync("full.raftbackup");

        Assert.Equal(["token/later"], Restored(SystemTables.Revoked).Keys);
    }

    [Fact]
    public async Task Directory_of_a_killed_restore_says_to_restore_again()
    {
        _live.Do(Entries.Put("a", "1"));
        await FullAsync("full");
        var input = BackupInput.Of(_folder.Sub("full.raftbackup"));
        var killed = _folder.Sub("killed");
        var watched = input with
        {
            OpenStream = () =>
            {
                // What a kill would leave at this moment.
                Array.ForEach(
                    Directory.GetDirectories(Data),
                    one => Directory.CreateDirectory(one.Replace(Data, killed, StringComparison.Ordinal))
                );
                Array.ForEach(
                    Directory.GetFiles(Data),
                    one => File.Create(one.Replace(Data, killed, StringComparison.Ordinal)).Dispose()
                );
                return input.OpenStream();
            },
        };
        using var location = new BackupLocation(OfflineArguments.Read([input.Name], [], [], out _), TextWriter.Null);

        var restore = new BackupRestore(Data, "n1", "http://127.0.0.1:8001", "127.0.0.1:7001", null);
        Assert.Null((await restore.RunAsync(new BackupChain([watched], default), location)).Fault);

        Assert.EndsWith(
            "empty it, and restore again",
            DataFolder.Open(killed, out _)!.Message,
            StringComparison.Ordinal
        );
        (await ArchivingNode.RunAsync("restore", input.Name, "--data", killed, "--node", "n1")).Fails(3, "empty it");
        File.Delete(Path.Combine(Data, DataFolder.IdentityName));
        Assert.Contains("Put the file back", DataFolder.Open(Data, out _)!.Message, StringComparison.Ordinal);
    }

    private static Operation.Put Put(string table, string name, byte[] value) =>
        new(table, Bytes(name), value, SystemTables.ContentType);

    private static string? TextOf(byte[]? json) => json is null ? null : Encoding.UTF8.GetString(json);

    private static ImmutableArray<Scope> Scopes(params string[] texts) =>
        [.. texts.Select(text => Scope.Read(text, out var scope) is null ? scope : throw new FormatException(text))];

    private static byte[] IssuerOf(string members, string fetched = "'keys':{'keys':[]}")
    {
        static JsonObject Parse(string text) => JsonNode.Parse($"{{{text.Replace('\'', '"')}}}")!.AsObject();
        var definition = Parse(members);
        definition["issuer"] = "https://id.example";
        definition["audience"] ??= "app";
        var row = new JsonObject { ["definition"] = definition, ["fetched"] = Parse(fetched)["keys"]!.DeepClone() };
        return Encoding.UTF8.GetBytes(row.ToJsonString());
    }

    /// <summary>Writes two versions of some rows, named 0, 1 and so on, and restores the first.</summary>
    private async Task RestoreBeforeAsync(string table, byte[][] before, byte[][] later)
    {
        _live.Do([.. before.Select((value, at) => Put(table, $"{at}", value))]);
        await FullAsync("full");
        _live.Do([.. later.Select((value, at) => Put(table, $"{at}", value))]);
        await BackupFiles.IncrementAsync(_live, since: 1, _folder.Sub("later"));
        await RestoreAsync("full.raftbackup", _folder.Sub("later"), "--to-revision", "1");
    }

    private Task<BackupHeader> FullAsync(string name) =>
        BackupFiles.FullAsync(_live, _folder.Sub($"{name}.copy"), _folder.Sub($"{name}.raftbackup"));

    /// <summary>Saves a backup under the name that a node would give it.</summary>
    private async Task<(BackupHeader Header, string File)> ArchiveAsync(
        RowStore store,
        BackupHeader of,
        long? since = null
    )
    {
        var file = _folder.Sub($"{Guid.NewGuid():n}");
        using var rows = store.Read();
        of = of with
        {
            LastTimelines = _savesTimelines ? BackupHeader.LastTimelinesOf(rows) : default,
            CreatedAt = of == BackupFiles.Header ? UnixTime.FromMicroseconds(store.Applied.Time) : of.CreatedAt,
        };
        var header = since is null
            ? await BackupFiles.FullAsync(store, $"{file}.copy", file, of: of)
            : await BackupFiles.IncrementAsync(store, since.Value, file, of: of);
        var name = Path.Combine("archive", PreparedBackup.NameOf(header));
        Directory.CreateDirectory(_folder.Sub("archive"));
        File.Move(file, _folder.Sub(name));
        return (header, name);
    }

    private Task<BackupHeader> RevokeAsync(string token, string file) =>
        ChangeAsync(new Operation.Delete(Tokens, Bytes(token)), file);

    private Task<BackupHeader> ChangeAsync(Operation change, string file)
    {
        _live.Do(change);
        return BackupFiles.IncrementAsync(_live, _live.Applied.Revision - 1, _folder.Sub($"{file}.raftbackup"));
    }

    private async Task<CommandRun> RestoreAsync(string from, params string[] words)
    {
        var run = await ArchivingNode.RunAsync([
            "restore",
            _folder.Sub(from),
            .. words,
            "--data",
            Data,
            "--node",
            "n1",
        ]);
        Assert.True(run.Code == 0, run.Error);
        return run;
    }

    private Dictionary<string, byte[]> Restored(string table)
    {
        using var store = RowStore.Open(Path.Combine(Data, StorePointer.First.Folder));
        using var rows = store.Read();
        return rows.Range(table, KeyRange.All, rows.Position.Revision)
            .ToDictionary(row => Encoding.UTF8.GetString(row.Key.Span), row => row.Value.ToArray());
    }
}
