using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Features.Backups.Age;
using RaftCluster.Tests.Node.Features.Backups.Archive;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <content>Parents that run on, and incarnations whose fork is not recorded or not exact.</content>
public sealed partial class RestoredAccessTests
{
    private const string Keep = "--keep-revision";
    private const string Raise = "--raise-revision";
    private const string Skip = "--skip-revisions";

    private long _clock;
    private bool _hasTimelines = true;

    [Theory]
    [InlineData(Keep, true, true)]
    [InlineData(Keep, false, false)]
    [InlineData(Skip, false, false)]
    [InlineData(Raise, true, false)]
    public async Task Unrecorded_copy_takes_away_only_what_it_revoked(
        string revisions,
        bool hasTimelines,
        bool compacts
    )
    {
        _hasTimelines = hasTimelines;
        Write(_live, [.. Names("deleted granted lowered rotated").Select(name => Put(Tokens, name, Writer))]);
        using var copy = UnrecordedCopy((await SaveAsync(_live)).File, revisions);
        Write(_live, Put(Tokens, "new", Writer), Put(Issuers, "new", IssuerOf("'deny':[]")));
        Write(_live, Put(Tokens, "granted", Admin), Put(Tokens, "rotated", Rotated));
        Work(_live, compacts);
        var (_, tuesday) = await SaveAsync(_live);
        Write(copy.Rows, [Revoke("deleted"), Put(Tokens, "lowered", Reader)], term: 2);
        Work(copy.Rows, compacts);
        await SaveAsync(copy.Rows, copy.Header);

        var run = await RestoreAsync(tuesday, "--json");

        Assert.Equal(["deleted", "lowered"], Losses(run, uncertain: false));
        Assert.Empty(Losses(run, uncertain: true));
    }

    [Theory, InlineData("first backup"), InlineData("row")]
    public async Task Raised_copy_without_history_is_judged_by_what_is_left(string evidence)
    {
        Write(_live, Put(Tokens, "kept", Writer), Put("kv", "config", [1]));
        using var copy = UnrecordedCopy((await SaveAsync(_live)).File, Raise);
        Write(_live, Put("kv", evidence == "row" ? "config" : "other", [2]));
        Write(_live, Put(Tokens, "new", Writer));
        Work(_live, compacts: true);
        var (_, tuesday) = await SaveAsync(_live);
        _ = evidence == "first backup" ? await SaveAsync(copy.Rows, copy.Header) : default;
        Write(copy.Rows, [Put("kv", "a", [1])], term: 2);
        Work(copy.Rows, compacts: true, writes: 20);
        await SaveAsync(copy.Rows, copy.Header);

        var run = await RestoreAsync(tuesday);

        Assert.Equal(["kept", "new"], Restored(Tokens).Keys);
        Assert.DoesNotContain("can't tell", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Restore_says_so_if_the_backups_cannot_tell()
    {
        Write(_live, Put(Tokens, "kept", Writer));
        using var copy = UnrecordedCopy((await SaveAsync(_live)).File, Raise);
        Write(_live, Put(Tokens, "new", Writer));
        Work(_live, compacts: true);
        var (_, tuesday) = await SaveAsync(_live);
        Write(copy.Rows, [Put("kv", "a", [1])], term: 2);
        Work(copy.Rows, compacts: true, writes: 20);
        await SaveAsync(copy.Rows, copy.Header);

        var run = await RestoreAsync(tuesday);

        Assert.Equal(["kept"], Restored(Tokens).Keys);
        Assert.Contains("token new: the backups can't tell whether raft-2222", run.Output, StringComparison.Ordinal);
        Assert.Contains("move its files away", run.Output, StringComparison.Ordinal);
    }

    [Theory, InlineData(true, true), InlineData(true, false), InlineData(false, true), InlineData(false, false)]
    public async Task Parent_that_runs_on_revokes_only_after_the_fork(bool isRecorded, bool hasSegments)
    {
        Write(_live, [.. Names("before deleted granted lowered").Select(name => Put(Tokens, name, Writer))]);
        var (first, _) = await SaveAsync(_live);
        Write(_live, Revoke("before"));
        Write(_live, Put(Tokens, "before", Rotated));
        var (fork, file) = await SaveAsync(_live);
        using var successor = isRecorded ? await CopyAsync(file) : UnrecordedCopy(file, Keep);
        File.Delete(_folder.Sub(file));
        Write(successor.Rows, [Put(Tokens, "new", Writer), Put(Tokens, "granted", Admin)], term: 2);
        Work(successor.Rows, compacts: true);
        Write(_live, Revoke("deleted"), Put(Tokens, "lowered", Reader));
        Work(_live, compacts: !hasSegments);
        await SaveAsync(_live, since: hasSegments ? first.Revision : null);
        var (header, _) = await SaveAsync(successor.Rows, successor.Header);

        var run = await RestoreAsync("archive", "--history", BackupOwner.Of(header).History, "--json");

        Assert.Equal(["deleted", "lowered"], Losses(run, uncertain: false));
        Assert.Empty(Losses(run, uncertain: true));
        var known = JsonNode.Parse(run.Output)!["access"]!["knownUpTo"]![1]!;
        Assert.Equal(
            (BackupOwner.Of(fork).History, _live.Applied.Revision),
            ((string)known["history"]!, (long)known["revision"]!)
        );
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Revocation_that_was_repeated_once_is_not_repeated_again(bool hasSegments)
    {
        Write(_live, Put(Tokens, "leaked", Writer));
        var (_, monday) = await SaveAsync(_live);
        Write(_live, Revoke("leaked"));
        await SaveAsync(_live, since: 1);
        using var successor = await CopyAsync(monday);
        Write(successor.Rows, [Put(Tokens, "leaked", Rotated)], term: 2);
        Work(_live, compacts: !hasSegments);
        await SaveAsync(_live, since: hasSegments ? 2 : null);

        await RestoreAsync((await SaveAsync(successor.Rows, successor.Header)).File);

        Assert.Equal(Rotated, Restored(Tokens)["leaked"]);
    }

    [Theory]
    [InlineData("3333333333333333", false), InlineData("0123456789abcdef", false), InlineData("0123456789abcdef", true)]
    public async Task Earlier_cluster_of_that_name_is_not_taken_for_the_parent(string clusterId, bool isRecorded)
    {
        using var other = RowStore.Open(_folder.Sub("other"));
        Write(other, Put(Tokens, "web", Rotated));
        var ofOther = BackupFiles.Header with { ClusterId = clusterId, HistoryId = "4444444444444444" };
        await SaveAsync(other, ofOther);
        Write(other, Revoke("web"));
        await SaveAsync(other, ofOther, since: 1);
        Write(_live, Put(Tokens, "web", Writer));
        var (_, file) = await SaveAsync(_live, BackupFiles.Header with { HistoryId = "5555555555555555" });
        using var successor = isRecorded ? await CopyAsync(file) : UnrecordedCopy(file, Keep);
        Write(successor.Rows, [Put("kv", "a", [1])], term: 2);

        await RestoreAsync((await SaveAsync(successor.Rows, successor.Header)).File);

        Assert.Equal(["web"], Restored(Tokens).Keys);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Secret_that_nobody_replaced_keeps_working(bool restoresSuccessor)
    {
        var user = _writer with { Password = new("c2FsdA", 1) };
        Operation[] Secrets(string secret, Right right, int key) =>
            [
                Put(Tokens, "token", (_writer with { Hash = [.. TokenRow.HashOf(secret)], Right = right }).ToJson()),
                Put(Tokens, "user", (user with { Hash = [.. TokenRow.HashOf(secret)] }).ToJson()),
                Put(Issuers, "id", IssuerOf($"'keys':{{'keys':[{new TestKey($"{key}").Jwk()}]}}")),
            ];
        Write(_live, [.. Secrets("first", Right.Read, 0), Put(Tokens, "replaced", Writer)]);
        using var successor = await CopyAsync((await SaveAsync(_live)).File);
        var (parent, child) = ((_live, BackupFiles.Header), (successor.Rows, successor.Header));
        var ((own, header), (other, ofOther)) = restoresSuccessor ? (child, parent) : (parent, child);
        Write(own, Secrets("own", Right.Write, 1));
        var (_, file) = await SaveAsync(own, header);
        Write(other, [.. Secrets("other", Right.Read, 2), Put(Tokens, "replaced", Rotated)]);
        await SaveAsync(other, ofOther);

        var run = await RestoreAsync(file, "--json");

        Assert.Equal(["replaced"], Losses(run, uncertain: false));
        Assert.All(Restored(Tokens).Values, row => Assert.True(TokenRow.Read(row).MatchesSecret("own")));
    }

    [Theory, InlineData(3, "2:1"), InlineData(3, "2:0"), InlineData(5, "2:1"), InlineData(5, "2:0")]
    public async Task Recovery_that_skips_an_entry_records_what_it_began_with(int target, string skip)
    {
        var disk = _folder.Sub("disk");
        await LostCluster.MakeAsync(disk, "n1", term: 1, entries: 0);
        Operation[][] entries =
        [
            [.. Names("kept lost-revocation revoked").Select(name => Put(Tokens, name, Writer))],
            [Put(Tokens, "skipped", Writer)],
            [Put(Tokens, "shifted", Writer), Put(Tokens, "shifted-and-revoked", Writer)],
            [Revoke("lost-revocation")],
            [Put(Tokens, "new", Writer)],
        ];
        await using (var storage = await NodeStorage.OpenAsync(disk, LostCluster.Members))
        {
            storage.Folders.EndRebuild();
            foreach (var (at, changes) in entries[..4].Index())
            {
                var transaction = EntryCodec.EncodeTransaction(Transaction.Of(changes));
                storage.Log.Append(term: 1, LogEntryKind.Command, EntryOf(at + 1, transaction));
            }

            Assert.True(await storage.Log.SyncAsync(4));
        }

        Array.ForEach(entries[..target], changes => _live.Do(changes));
        var (_, file) = await ArchiveAsync(_live, BackupFiles.Header);
        using var said = new StringWriter();
        string[] words = ["--data", disk, "--i-accept-data-loss", "--skip-entry", skip];
        Assert.True(await RecoverCommand.RunAsync(words, said, said) == 0, said.ToString());
        using var copy = new Copy(disk);
        copy.Rows.Do(Revoke("revoked"), Revoke("shifted-and-revoked"));
        await ArchiveCompactedAsync(copy);

        var run = await RestoreAsync(file, "--json");

        Assert.Equal(Names(target == 3 ? "kept shifted skipped" : "kept new shifted skipped"), Restored(Tokens).Keys);
        Assert.Empty(Losses(run, uncertain: true));
    }

    [Theory, InlineData("by-hand.raftbackup", false), InlineData("by-hand", false), InlineData("by-hand.age", true)]
    public async Task Backup_saved_by_hand_into_an_archive_is_read(string name, bool isEncrypted)
    {
        Needs.ChaCha20();
        Write(_live, Put(Tokens, "kept", Writer), Put(Tokens, "leaked", Writer));
        await SaveAsync(_live);
        Write(_live, Revoke("leaked"));
        await FullAsync("saved");
        var bytes = await File.ReadAllBytesAsync(
            _folder.Sub("saved.raftbackup"),
            TestContext.Current.CancellationToken
        );
        File.WriteAllBytes(_folder.Sub($"archive/{name}"), isEncrypted ? await AgeFiles.EncryptAsync(bytes) : bytes);
        File.WriteAllBytes(_folder.Sub("archive/cut.raftbackup"), bytes[..^100]);
        File.WriteAllText(_folder.Sub("archive/notes.txt"), "not a backup");
        File.WriteAllText(_folder.Sub("key"), AgeFiles.PrivateKey);

        var run = await RestoreAsync("archive", "--identity", _folder.Sub("key"));

        Assert.Equal(["kept"], Restored(Tokens).Keys);
        Assert.DoesNotContain("MAY WORK AGAIN", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("notes.txt", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Bucket_has_the_revocations_of_the_parent_and_of_an_upload()
    {
        await using var bucket = await MemoryBucket.StartAsync();
        Write(_live, [.. Names("in-parent in-upload kept").Select(name => Put(Tokens, name, Writer))]);
        using var successor = await CopyAsync((await SaveAsync(_live)).File);
        Write(_live, Revoke("in-parent"));
        var own = await SaveAsync(successor.Rows, successor.Header);
        Write(successor.Rows, Revoke("in-upload"));
        foreach (var (header, file) in new[] { own, await SaveAsync(_live, since: 1) })
        {
            bucket.Objects[$"{BackupOwner.Of(header).History}/{Path.GetFileName(file)}"] = BytesOf(file);
        }

        bucket.Objects["by-hand.raftbackup"] = BytesOf((await SaveAsync(successor.Rows, successor.Header)).File);
        var url = $"{MemoryBucket.Url}/{BackupOwner.Of(own.Header).History}";

        var run = await ArchivingNode.RunAsync(["restore", url, .. bucket.Options, "--data", Data, "--node", "n1"]);

        Assert.True(run.Code == 0, run.Error);
        Assert.Equal(["kept"], Restored(Tokens).Keys);

        byte[] BytesOf(string file) => File.ReadAllBytes(_folder.Sub(file));
    }

    [Fact, Long]
    public async Task Unrecorded_fork_never_hides_a_revocation_or_a_doubt()
    {
        for (var seed = 0; seed < 40; seed++)
        {
            var random = new Random(seed);
            _hasTimelines = random.Next(3) != 0;
            using var parent = RowStore.Open(_folder.Sub($"parent{seed}"));
            Write(parent, Put("kv", "first", [1]), Put(Tokens, "kept", Writer));
            Change(parent, term: 1);
            var revisions = random.GetItems([Keep, Raise, Skip], 1)[0];
            using var copy = UnrecordedCopy((await SaveAsync(parent)).File, revisions);
            var (atFork, term) = (TokensOf(parent), parent.Applied.Term);
            var (ofParent, ofCopy) = (Change(parent, term), Change(copy.Rows, term + 1));
            string[] files = [(await SaveAsync(parent)).File, (await SaveAsync(copy.Rows, copy.Header)).File];
            var restoresCopy = random.Next(2) == 0;
            var (own, changedInOther) = restoresCopy ? (TokensOf(copy.Rows), ofParent) : (TokensOf(parent), ofCopy);

            var run = await RestoreAsync(files[restoresCopy ? 1 : 0], "--json");

            var other = TokensOf(restoresCopy ? parent : copy.Rows);
            var replaced = own.Keys.Where(name =>
                changedInOther.Contains(name) && own[name] == atFork.GetValueOrDefault(name)
            );
            var deleted = atFork.Keys.Except(other.Keys).ToList();
            Assert.True(!replaced.Intersect(Restored(Tokens).Keys).Any(), $"seed {seed}: {run.Output}");
            Assert.True(
                !Losses(run, uncertain: false).Except(replaced).Except(deleted).Any(),
                $"seed {seed}: {run.Output}"
            );
            var mayDoubt = _hasTimelines && revisions == Keep ? ofParent.Intersect(ofCopy) : own.Keys;
            Assert.True(!Losses(run, uncertain: true).Except(mayDoubt).Any(), $"seed {seed}: {run.Output}");
            Array.ForEach([Data, _folder.Sub("archive")], folder => Directory.Delete(folder, recursive: true));

            // Creates, rotates and revokes tokens. No name is used twice.
            HashSet<string> Change(RowStore rows, long term)
            {
                HashSet<string> changed = [];
                for (var step = random.Next(1, 12); step > 0; step--)
                {
                    var name = random.GetItems([.. TokensOf(rows).Keys.Except(["kept"]), $"t{_clock}"], 1)[0];
                    var secret = (_writer with { Hash = [.. TokenRow.HashOf($"{_clock}")] }).ToJson();
                    Operation change = random.Next(6) switch
                    {
                        0 => Revoke(name),
                        1 => Put(Tokens, $"t{_clock}", secret),
                        2 or 3 => Put(Tokens, name, secret),
                        4 => Put("kv", $"{random.Next(3)}", secret),
                        _ => new Operation.Compact(rows.Applied.Revision),
                    };
                    var before = TokensOf(rows);
                    Write(rows, [change], term += random.Next(8) / 7);
                    changed.UnionWith(before.Except(TokensOf(rows)).Select(one => one.Key));
                }

                return changed;
            }
        }

        static Dictionary<string, string> TokensOf(RowStore store) =>
            store
                .Keys(KeyRange.All, table: Tokens)
                .ToDictionary(name => name, name => store.Value(name, table: Tokens)!);
    }

    private static string[] Names(string names) => names.Split(' ');

    private static Operation.Delete Revoke(string token) => new(Tokens, Bytes(token));

    private static IEnumerable<string> Losses(CommandRun run, bool uncertain) =>
        from change in JsonNode.Parse(run.Output)!["access"]!["changes"]!.AsArray()
        where ((bool?)change!["uncertain"] ?? false) == uncertain
        select (string)change!["name"]!;

    private void Write(RowStore rows, params Operation[] changes) => Write(rows, changes, term: 1);

    /// <summary>
    /// Applies an entry as a leader makes it: with a random id, and by a clock that all clusters share.
    /// </summary>
    private void Write(RowStore rows, Operation[] changes, long term)
    {
        ReadOnlyMemory<byte> transaction = EntryCodec.EncodeTransaction(Transaction.Of(changes));
        var id = RequestId.From(Guid.NewGuid());
        var entry = EntryCodec.ComposeEntryForVersion(EntryCodec.Format, id, _clock += 1000, [transaction]);

        // The first byte is the entry's format. Entries of format 2 begin no timeline.
        entry[0] = _hasTimelines ? entry[0] : (byte)2;
        rows.Apply(rows.Applied.Index + 1, Math.Max(term, rows.Applied.Term), entry);
    }

    private void Work(RowStore rows, bool compacts, int writes = 5)
    {
        for (var count = 0; count < writes; count++)
        {
            Write(rows, Put("kv", "busy", BitConverter.GetBytes(_clock)));
        }

        if (compacts)
        {
            Write(rows, new Operation.Compact(rows.Applied.Revision));
        }
    }

    private Task<(BackupHeader Header, string File)> SaveAsync(
        RowStore rows,
        BackupHeader? of = null,
        long? since = null
    ) =>
        ArchiveAsync(
            rows,
            (of ?? BackupFiles.Header) with
            {
                CreatedAt = UnixTime.FromMicroseconds(_clock += 1000),
            },
            since
        );

    /// <summary>Restores as a release before 0.8.0 does.</summary>
    private Copy UnrecordedCopy(string file, string revisions)
    {
        var folder = _folder.Sub($"{Guid.NewGuid():n}");
        BackupFiles.Unpack(_folder.Sub(file), folder);
        if (revisions == Skip)
        {
            RevisionRaise.SkipRevisions(folder, hasEtcdClients: false, DateTimeOffset.UtcNow);
        }
        else if (revisions == Raise || _hasTimelines)
        {
            // A release without timelines stored no offset for ids either.
            RevisionRaise.Run(folder, hasEtcdClients: false, revisions == Raise, DateTimeOffset.UtcNow);
        }

        return new Copy(folder, BackupFiles.Header with { ClusterId = "2222222222222222", Epoch = 2 });
    }
}
