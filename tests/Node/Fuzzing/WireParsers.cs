using System.Buffers;
using System.IO.Compression;
using System.IO.Pipelines;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.Node.Fuzzing;

/// <summary>For each parser of messages: valid samples, and a check that must pass for any bytes.</summary>
internal static class WireParsers
{
    private static readonly byte[] _key = [(byte)'k'];

    public static (byte[][], Action<byte[]>) Yjs()
    {
        var updates = Directory
            .GetFiles(Path.Combine(Repository.Root, "tests/Node/Features/Documents/golden"), "*.ndjson")
            .Order(StringComparer.Ordinal)
            .SelectMany(File.ReadLines)
            .Select(static line => JsonElement.Parse(line).GetProperty("update").GetBytesFromBase64());
        var presence = Messages.OfPresence([new(7, 1, """{"name":"a"}"""u8.ToArray()), new(8, 2, null)]);
        return ([.. updates, presence, Messages.OfSyncRequest(new([new(7, 0, 5)]))], CheckYjs);
    }

    public static (byte[][], Action<byte[]>) Grpc()
    {
        var json = """
            {"compare":[{"key":"YQ","target":"MOD","mod_revision":1234567890123456789}],
            "success":[{"request_put":{"key":"YQ==","lease":"1"}},{"request_txn":{"failure":[{"request_range":{}}]}}]}
            """;
        var message = GatewayJson.Parse(json, TxnRequest.Descriptor).ToByteArray();
        using var packed = new MemoryStream();
        using (var gzip = new GZipStream(packed, CompressionLevel.Fastest))
        {
            gzip.Write(message);
        }

        var frame = GrpcFrames.Frame(message);
        byte[] compressed = [1, .. GrpcFrames.Frame(packed.ToArray()).AsSpan(1)];
        return ([frame, [.. compressed, .. frame], Encoding.UTF8.GetBytes(json)], CheckGrpc);
    }

    public static (byte[][], Action<byte[]>) Pages()
    {
        var merged = MergedRowOf(origin: 1).Merge(MergedRowOf(origin: 2));
        var removed = merged.Remove(Stamp.At(9, 1), seen: null, head: default, mayBranch: true);
        var large = Put(merged, Stamp.At(6, 1), $$"""{"s":"{{new string('x', RecordDelta.MinBaseLength)}}"}""");
        SharedRecord[] stored =
        [
            RecordOf(1, TextParsers.Row),
            RecordOf(2, "{}") with
            {
                Expiries = Expiries.None.With(Stamp.At(5, 2), new(9_000_000, 1000, 1)),
            },
            new(_key, RowVersions.Of(MergedRowOf(origin: 3))),
            new(_key, RowVersions.Of(merged)),
            new(_key, RowVersions.Of(removed)),
            new(
                _key,
                RowVersions.Of(new MergedRow(merged.Seen, merged.Writes, merged.Last, head: default, merged.Columns))
            ),
        ];
        var changes = new ArrayBufferWriter<byte>();
        new SiteChange(SiteChangeKind.Row, "t", stored[0].ToArray()).WriteTo(changes);
        SiteChange.Commit.WriteTo(changes);
        var head = new PageHead(new OwnSite("us", 1), "1", 1, 1, 1, 1, [new("t", "{}", 1, 1)]);
        var earlier = new SharedRecord(_key, RowVersions.Of(large)).ToArray();
        var later = new SharedRecord(_key, RowVersions.Of(large.Merge(MergedRowOf(origin: 3)))).ToArray();
        return (
            [
                [0, .. new SitePage(head, changes.WrittenMemory).ToArray()],
                [1, .. RecordDelta.Encode(later, earlier)!],
                .. stored.Select(static record => (byte[])[2, .. record.ToArray()]),
            ],
            input => CheckPage(input, earlier, stored)
        );
    }

    public static MergedRow MergedRowOf(ulong origin) => Put(MergedRow.None, Stamp.At(5, origin), TextParsers.Row);

    private static MergedRow Put(MergedRow row, Stamp stamp, string json)
    {
        var edit = new MergedEdit(row, stamp, TextParsers.Table.Definition.Forms);
        edit.Put(Encoding.UTF8.GetBytes(json));
        edit.Add("n", "2"u8);
        return edit.End(head: default, mayBranch: true);
    }

    private static SharedRecord RecordOf(ulong origin, string json)
    {
        var version = new RowVersion(Stamp.At(5, origin), IsDelete: false, Encoding.UTF8.GetBytes(json));
        return new(_key, RowVersions.Of(VersionVector.Empty.With(version.Stamp), [version]));
    }

    private static void CheckYjs(byte[] input)
    {
        if (EditorMessage.Read(input) is EditorMessage.PresenceUpdate presence)
        {
            Assert.IsType<EditorMessage.PresenceUpdate>(EditorMessage.Read(Messages.OfPresence(presence.States)));
        }

        if (EditorMessage.Read(Messages.OfUpdate(input)) is not EditorMessage.Edit { Update.Outline: var outline })
        {
            return;
        }

        // An editor that has the first half of each range must get the rest.
        var known = new ClockSet([
            .. outline
                .Items.Ranges.ToArray()
                .Select(static range => range with { End = (range.Start + range.End) / 2 })
                .Where(static range => range.End > range.Start),
        ]);
        var joined = UpdateMerge.Join([input, input], known).Build(UpdateBuilder.Encode(outline.Removals));
        var rest = UpdateOutline.Read(joined);
        Assert.NotNull(rest);
        Assert.True(outline.Covers(rest) && ClockSet.Union([known, rest.Items]).Covers(outline.Items));
    }

    private static void CheckGrpc(byte[] input)
    {
        if (input is not [(byte)'{', ..])
        {
            var whole = ReadFramesAsync(PipeReader.Create(new ReadOnlySequence<byte>(input)));
            var pieces = ReadFramesAsync(
                PipeReader.Create(new Trickle(input), new(bufferSize: 16, minimumReadSize: 1))
            );
            Assert.Equal(whole.GetAwaiter().GetResult(), pieces.GetAwaiter().GetResult());
            return;
        }

        try
        {
            GatewayJson.Parse(Encoding.UTF8.GetString(input), TxnRequest.Descriptor).ToByteArray();
        }
        catch (Exception wrong)
            when (wrong is JsonException or InvalidProtocolBufferException or InvalidJsonException or FormatException)
        {
            // JsonStream responds to these with InvalidArgument.
        }
    }

    private static async Task<string> ReadFramesAsync(PipeReader input)
    {
        var (message, fault) = await GrpcFrames.ReadAsync(input, TxnRequest.Parser, "gzip", new AnyMemory(), default);
        return message is null
            ? $"{fault?.Code}"
            : $"{message.ToByteString().ToBase64()} {await ReadFramesAsync(input)}";
    }

    /// <summary>A record that passes the link's checks enters the log, so every node must be able to use it.</summary>
    private static void CheckPage(byte[] input, byte[] earlier, SharedRecord[] stored)
    {
        foreach (var record in AcceptedRecords(input, earlier))
        {
            foreach (var local in stored)
            {
                local.Lacks(record);
                var versions = local.MergeVersions(record, revives: true);
                var expiries = local.Expiries.With(record.Expiries).RetainOnly(versions);
                var merged = SharedRecord.Read(new SharedRecord(_key, versions) { Expiries = expiries }.ToArray());
                if (merged.Versions.Newest is { IsDelete: false } newest)
                {
                    JsonDocument.Parse(newest.Content).Dispose();
                }

                if (merged.Versions.Merged is { } row)
                {
                    JsonDocument.Parse(Put(row, Stamp.At(20, 4), TextParsers.Row).Content).Dispose();
                }
            }
        }
    }

    /// <summary>The first byte chooses a page, a delta or a record, so that few edits break an outer length.</summary>
    private static List<SharedRecord> AcceptedRecords(byte[] input, byte[] earlier)
    {
        try
        {
            List<SiteChange> changes = input switch
            {
                [0, .. var page] => IncomingChanges.ParseList(
                    new ChangeJoiner().Add(SitePage.Read(page).Changes.Span, isLast: false)
                ),
                [1, .. var delta] =>
                [
                    new(
                        SiteChangeKind.Row,
                        "t",
                        IncomingChanges.Parse(delta, bytes => new RecordDelta(bytes).TryApplyTo(earlier))
                    ),
                ],
                [_, .. var record] => [new(SiteChangeKind.Row, "t", record)],
                _ => [],
            };

            // No write is ahead of the last time, so the check reads no rows.
            return
            [
                .. changes
                    .Where(static change => change.Kind != SiteChangeKind.Commit)
                    .Select(static change => IncomingChanges.ParseAndValidate(change, TextParsers.Table)),
            ];
        }
        catch (Exception wrong) when (wrong is LinkException or JsonException)
        {
            return [];
        }
    }

    private sealed class Trickle(byte[] bytes) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..Math.Min(buffer.Length, 3)], cancellationToken);
    }

    private sealed class AnyMemory : IMessageMemory
    {
        public bool TryReserve(int length) => true;

        public ValueTask<bool> ReserveAsync(int length, CancellationToken stop) => new(true);

        public void CountConsumed(long bytes) { }

        public ValueTask<T> DecodeQueuedAsync<T>(long cost, Func<T> decode, CancellationToken stop) => new(decode());
    }
}
