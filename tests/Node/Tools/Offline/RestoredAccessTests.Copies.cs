using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <content>Later incarnations that began before the restore's target, such as test copies.</content>
public sealed partial class RestoredAccessTests
{
    private const string Issuers = SystemTables.Issuers;

    private static byte[] Reader => (_writer with { Right = Right.Read }).ToJson();
    private static byte[] Writer => _writer.ToJson();
    private static byte[] Admin => (_writer with { Right = Right.Admin }).ToJson();
    private static byte[] Rotated => (_writer with { Hash = [.. TokenRow.HashOf("new")] }).ToJson();

    public static MatrixTheoryData<string, bool> Copies =>
        new(["--keep-revision", "--raise-revision", "--skip-revisions"], [false, true]);

    [Theory, MemberData(nameof(Copies))]
    public async Task Copy_takes_away_nothing_that_it_only_lacks(string revisions, bool isMadeLate)
    {
        var expired = (_writer with { Expires = DateTimeOffset.UnixEpoch }).ToJson();
        _live.Do(
            Put(Tokens, "granted", Reader),
            Put(Tokens, "granted-in-both", Reader),
            Put(Tokens, "rotated", Writer),
            Put(Tokens, "renewed", expired),
            Put(Issuers, "made-again", IssuerOf("'deny':[]")),
            Put(Issuers, "refreshed", IssuerOf("'deny':['a']", KeySet(0, 1)))
        );
        var (_, monday) = await ArchiveAsync(_live, BackupFiles.Header);
        using var early = isMadeLate ? null : await CopyAsync(monday, revisions);
        _live.Do(new Operation.Delete(Issuers, Bytes("made-again")));
        _live.Do(
            Put(Tokens, "granted", Writer),
            Put(Tokens, "granted-in-both", Admin),
            Put(Tokens, "rotated", Rotated),
            Put(Tokens, "renewed", Rotated),
            Put(Tokens, "new", Writer),
            Put(Tokens, "namesake", Rotated),
            Put(Issuers, "made-again", IssuerOf("'deny':[]")),
            Put(Issuers, "refreshed", IssuerOf("'deny':[]", KeySet(1)))
        );
        var (_, tuesday) = await ArchiveAsync(_live, BackupFiles.Header);

        // Made now, it repeats the deletion and the new secrets.
        using var late = isMadeLate ? await CopyAsync(monday, revisions) : null;
        var copy = (early ?? late)!;
        copy.Rows.Do(
            Put(Tokens, "granted-in-both", Writer),
            Put(Tokens, "namesake", Reader),
            new Operation.Delete(Tokens, Bytes("renewed")),
            Put(SystemTables.Revoked, "issuer/made-again", """{"at":1}"""u8.ToArray()),
            Put(Issuers, "refreshed", IssuerOf("'deny':['a']", KeySet(1)))
        );
        await ArchiveCompactedAsync(copy);

        var run = await RestoreAsync(tuesday, "--json");

        var access = JsonNode.Parse(run.Output)!["access"]!;
        Assert.Equal("[]", access["changes"]!.ToJsonString());
        Assert.Equal(2, access["knownUpTo"]!.AsArray().Count);
        Assert.DoesNotContain("issuer/made-again", Restored(SystemTables.Revoked).Keys);
    }

    [Theory, MemberData(nameof(Copies))]
    public async Task What_a_later_incarnation_has_revoked_stays_revoked(string revisions, bool hasSegments)
    {
        string[] names = ["deleted", "kept", "lowered", "made-again", "new-secret", "rotated-and-deleted"];
        _live.Do([.. names.Select(name => Put(Tokens, name, Writer)), Put(Issuers, "id", IssuerOf("'deny':[]"))]);
        var (_, monday) = await ArchiveAsync(_live, BackupFiles.Header);
        using var copy = await CopyAsync(monday, revisions);
        _live.Do(Put(Tokens, "lowered", Rotated), Put(Tokens, "rotated-and-deleted", Rotated));
        var (_, tuesday) = await ArchiveAsync(_live, BackupFiles.Header);
        var start = hasSegments ? (await ArchiveAsync(copy.Rows, copy.Header)).Header.Revision : 0;
        copy.Rows.Do(new Operation.Delete(Tokens, Bytes("made-again")));
        copy.Rows.Do(
            new Operation.Delete(Tokens, Bytes("deleted")),
            new Operation.Delete(Tokens, Bytes("rotated-and-deleted")),
            Put(Tokens, "lowered", Reader),
            Put(Tokens, "made-again", Writer),
            Put(Tokens, "new-secret", Rotated),
            Put(Issuers, "id", IssuerOf("'deny':['a']"))
        );
        await (hasSegments ? ArchiveAsync(copy.Rows, copy.Header, since: start) : ArchiveCompactedAsync(copy));

        await RestoreAsync(tuesday);

        var left = Restored(Tokens);
        Assert.Equal(["kept", "lowered"], left.Keys);
        Assert.Equal(TextOf((TokenRow.Read(Rotated) with { Right = Right.Read }).ToJson()), TextOf(left["lowered"]));
        Assert.Equal("""["a"]""", JsonNode.Parse(Restored(Issuers)["id"])!["definition"]!["deny"]!.ToJsonString());
    }

    [Fact]
    public async Task Copy_of_an_empty_backup_revokes_only_what_it_took_back()
    {
        var (_, empty) = await ArchiveAsync(_live, BackupFiles.Header);
        using var copy = await CopyAsync(empty);
        string[] names = ["deleted", "lowered", "new", "raised"];
        _live.Do([.. names.Select(name => Put(Tokens, name, Writer))]);
        var (_, tuesday) = await ArchiveAsync(_live, BackupFiles.Header);
        await ArchiveAsync(copy.Rows, copy.Header);
        copy.Rows.Do(Put(Tokens, "deleted", Writer), Put(Tokens, "lowered", Writer), Put(Tokens, "raised", Reader));
        copy.Rows.Do(
            new Operation.Delete(Tokens, Bytes("deleted")),
            Put(Tokens, "lowered", Reader),
            Put(Tokens, "raised", Writer)
        );
        await ArchiveAsync(copy.Rows, copy.Header, since: 0);

        await RestoreAsync(tuesday);

        Assert.Equal(names[1..], Restored(Tokens).Keys);
        Assert.Equal([Reader, Writer, Writer], Restored(Tokens).Values);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Revocation_that_only_a_later_incarnation_has_kept_is_repeated(bool beganAfterTarget)
    {
        _live.Do(Put(Tokens, "kept", Writer), Put(Tokens, "leaked", Writer));
        var (_, monday) = await ArchiveAsync(_live, BackupFiles.Header);
        _live.Do(Entries.Put("a", "1"));
        var (_, tuesday) = await ArchiveAsync(_live, BackupFiles.Header);
        _live.Do(new Operation.Delete(Tokens, Bytes("leaked")));
        var (_, wednesday) = await ArchiveAsync(_live, BackupFiles.Header);
        using var copy = await CopyAsync(beganAfterTarget ? wednesday : monday);
        await ArchiveCompactedAsync(copy);
        File.Delete(_folder.Sub(wednesday));

        await RestoreAsync(tuesday);

        Assert.Equal(["kept"], Restored(Tokens).Keys);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Copy_of_a_copy_has_the_revocations_of_both(bool restoresFirstCopy)
    {
        string[] names = ["first", "kept", "second"];
        _live.Do([.. names.Select(name => Put(Tokens, name, Writer))]);
        var (_, monday) = await ArchiveAsync(_live, BackupFiles.Header);
        using var first = await CopyAsync(monday);
        first.Rows.Do(new Operation.Delete(Tokens, Bytes("first")));
        var (_, ofFirst) = await ArchiveAsync(first.Rows, first.Header);
        using var second = await CopyAsync(ofFirst);
        File.Delete(_folder.Sub(ofFirst));
        second.Rows.Do(new Operation.Delete(Tokens, Bytes("second")));
        await ArchiveCompactedAsync(second);
        var (rows, header) = restoresFirstCopy ? (first.Rows, first.Header) : (_live, BackupFiles.Header);
        rows.Do(Put(Tokens, "new", Writer));

        await RestoreAsync((await ArchiveAsync(rows, header)).File);

        Assert.Equal(["kept", "new"], Restored(Tokens).Keys);
    }

    [Fact]
    public async Task Copy_of_the_parents_newer_rows_revokes_only_what_both_had()
    {
        _live.Do(Put(Tokens, "revoked", Writer), Put(Tokens, "rotated", Writer));
        var (_, monday) = await ArchiveAsync(_live, BackupFiles.Header);
        using var successor = await CopyAsync(monday);
        _live.Do(new Operation.Delete(Tokens, Bytes("revoked")));
        var (_, tuesday) = await ArchiveAsync(_live, BackupFiles.Header);
        using var copy = await CopyAsync(tuesday);
        successor.Rows.Do(Put(Tokens, "new", Writer), Put(Tokens, "rotated", Rotated));
        var (_, file) = await ArchiveAsync(successor.Rows, successor.Header);
        await ArchiveCompactedAsync(copy);

        await RestoreAsync(file);

        Assert.Equal(["new", "rotated"], Restored(Tokens).Keys);
    }

    [Fact]
    public async Task Copy_that_was_recovered_from_a_disk_revokes_only_what_it_had()
    {
        var disk = _folder.Sub("disk");
        await LostCluster.MakeAsync(disk, "n1", term: 1, entries: 0);
        Operation[] tokens = [Put(Tokens, "kept", Reader), Put(Tokens, "revoked", Writer)];
        await using (var storage = await NodeStorage.OpenAsync(disk, LostCluster.Members))
        {
            storage.Log.Append(
                term: 1,
                LogEntryKind.Command,
                EntryOf(1, EntryCodec.EncodeTransaction(Transaction.Of(tokens)))
            );
            Assert.True(await storage.Log.SyncAsync(1));
        }

        _live.Do(tokens);
        _live.Do(Put(Tokens, "kept", Writer), Put(Tokens, "new", Writer));
        var (_, file) = await ArchiveAsync(_live, BackupFiles.Header);
        using (
            var recovery = new Recovery([SurvivingFolder.Read(disk, new HashSet<long>())])
            {
                Skips = new Dictionary<long, long?>(),
            }
        )
        {
            Assert.Null(recovery.Rehearse());
            Assert.Null(recovery.Run(DateTimeOffset.UtcNow, out _));
        }

        using var copy = new Copy(disk);
        copy.Rows.Do(new Operation.Delete(Tokens, Bytes("revoked")));
        await ArchiveCompactedAsync(copy);

        await RestoreAsync(file);

        Assert.Equal(["kept", "new"], Restored(Tokens).Keys);
        Assert.Equal(Writer, Restored(Tokens)["kept"]);
    }

    [Fact]
    public async Task Copy_of_another_cluster_of_that_name_revokes_nothing()
    {
        using var other = RowStore.Open(_folder.Sub("other"));
        other.Do(Put(Tokens, "web", Rotated));
        var (_, ofOther) = await ArchiveAsync(other, BackupFiles.Header with { ClusterId = "2222222222222222" });
        using var copy = await CopyAsync(ofOther);
        copy.Rows.Do(new Operation.Delete(Tokens, Bytes("web")));
        await ArchiveCompactedAsync(copy);
        _live.Do(Put(Tokens, "web", Writer));

        await RestoreAsync((await ArchiveAsync(_live, BackupFiles.Header)).File);

        Assert.Equal(["web"], Restored(Tokens).Keys);
    }

    private static string KeySet(params int[] which) =>
        $"'keys':{{'keys':[{string.Join(',', which.Select(at => _keys[at]))}]}}";

    private async Task<Copy> CopyAsync(string file, params string[] words)
    {
        var folder = _folder.Sub($"{Guid.NewGuid():n}");
        await RestoreAsync(file, words);
        Directory.Move(Data, folder);
        return new Copy(folder);
    }

    /// <summary>Saves a full backup that has no history, at a revision beyond the original's.</summary>
    private Task<(BackupHeader Header, string File)> ArchiveCompactedAsync(Copy copy)
    {
        for (var count = 0; count < 5; count++)
        {
            copy.Rows.Do(Entries.Put("a", "1"));
        }

        copy.Rows.Do(new Operation.Compact(copy.Rows.Applied.Revision));
        return ArchiveAsync(copy.Rows, copy.Header);
    }

    /// <summary>A restored or recovered cluster, and the header of its backups.</summary>
    private sealed class Copy : IDisposable
    {
        public Copy(string rows, BackupHeader header) => (Rows, Header) = (RowStore.Open(rows), header);

        public Copy(string folder)
        {
            var identity = NodeIdentity.Read(File.ReadAllBytes(Path.Combine(folder, DataFolder.IdentityName)))!;
            Rows = RowStore.Open(Path.Combine(folder, StorePointer.Read(LocalDisk.Instance, folder)!.Folder));
            Header = BackupFiles.Header with
            {
                ClusterId = identity.ClusterId,
                Epoch = identity.Epoch,
                CreatedAt = DateTimeOffset.UtcNow.AddHours(identity.Epoch),
            };
        }

        public RowStore Rows { get; }

        public BackupHeader Header { get; }

        public void Dispose() => Rows.Dispose();
    }
}
