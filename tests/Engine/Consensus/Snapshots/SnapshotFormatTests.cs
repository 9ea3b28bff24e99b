using CsCheck;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.Log;
using RaftCluster.Tests.Consensus.Log.Simulation;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;
using Frame = RaftCluster.Node.Consensus.Transport.Frame;

namespace RaftCluster.Tests.Consensus.Snapshots;

/// <summary>What of snapshots travels, and what is kept of them beside the rows.</summary>
public sealed class SnapshotFormatTests
{
    private static readonly SnapshotManifest _manifest = new(
        UInt128.MaxValue - 7,
        new AppliedPosition(9, 2, 8, 99, 1234),
        [new("CURRENT", 16), new("000012.sst", 1L << 33), new("MANIFEST-000004", 0)],
        new ConfigurationAt(7, 2, ClusterConfiguration.Initial(Members.Of(3)))
    );

    [Fact]
    public void A_manifest_comes_out_as_it_went_in()
    {
        var read = SnapshotManifest.Decode(_manifest.Encode());
        Assert.Equal((_manifest.Id, _manifest.Position), (read.Id, read.Position));
        Assert.True(_manifest.Files.SequenceEqual(read.Files));
        Assert.Equal(16 + (1L << 33), read.Bytes);
    }

    [Fact]
    public void A_manifest_cut_anywhere_or_with_more_behind_it_is_rejected()
    {
        var bytes = _manifest.Encode();
        for (var length = 0; length < bytes.Length; length++)
        {
            Assert.Throws<InvalidDataException>(() => SnapshotManifest.Decode(bytes.AsSpan(0, length)));
        }

        Assert.Throws<InvalidDataException>(() => SnapshotManifest.Decode([.. bytes, 0]));
    }

    [Theory]
    [InlineData("../store.current")]
    [InlineData("a/b")]
    [InlineData("a\\b")]
    [InlineData("")]
    [InlineData(".")]
    [InlineData("..")]
    [InlineData(".hidden")]
    [InlineData("000012.sst.part")]
    [InlineData("nul\0")]
    public void File_name_that_leaves_its_folder_or_looks_unfinished_is_rejected(string name) =>
        Assert.Throws<InvalidDataException>(() =>
            SnapshotManifest.Decode((_manifest with { Files = [new SnapshotFile(name, 1)] }).Encode())
        );

    [Theory]
    [InlineData(-1)]
    [InlineData(0)]
    [InlineData(1L << 40)]
    public void A_count_that_does_not_fit_takes_no_memory(long count)
    {
        var bytes = _manifest.Encode();
        BitConverter.TryWriteBytes(bytes.AsSpan(64), count);
        Assert.Throws<InvalidDataException>(() => SnapshotManifest.Decode(bytes));
    }

    [Fact]
    public void Chunk_survives_a_round_trip_and_any_flipped_bit_is_noticed() =>
        Gen.Select(Gen.Byte.Array[0, 60], Gen.Int[0, 9], Gen.Long[0, 1L << 40], Gen.Long[1, 99])
            .Seeded()
            .Sample(
                (content, file, offset, term) =>
                {
                    var frame = Frame.ChunkFor(content.Length, out var bytes);
                    content.CopyTo(bytes);
                    Frame.SealChunk(frame, term, _manifest.Id, file, offset);
                    var body = frame.AsMemory(Frame.HeadLength);
                    var chunk = Frame.ReadChunk(body);
                    Assert.Equal((term, _manifest.Id, file, offset), (chunk.Term, chunk.Id, chunk.File, chunk.Offset));
                    Assert.Equal(content, chunk.Bytes.ToArray());
                    for (var bit = 0; bit < body.Length * 8; bit++)
                    {
                        body.Span[bit / 8] ^= (byte)(1 << (bit % 8));
                        Assert.Throws<InvalidDataException>(() => Frame.ReadChunk(body));
                        body.Span[bit / 8] ^= (byte)(1 << (bit % 8));
                    }
                },
                iter: 50
            );

    [Fact]
    public void An_answer_comes_out_as_it_went_in()
    {
        var reply = new SnapshotReply(4, SnapshotResponse.Continue, 3, 1L << 40, "weil ß");
        Assert.Equal(reply, Frame.ReadSnapshotReply(Frame.SnapshotReply(reply).AsMemory(Frame.HeadLength)));
    }

    [Fact]
    public void Pointer_to_the_rows_reads_as_written_and_a_flipped_bit_is_damage()
    {
        var pointer = new StorePointer("store.12", 7, 3, RebuildPhase.CatchingUp, "the log was damaged at ß");
        var disk = new SimulatedDisk();
        Assert.Equal(StorePointer.First, StorePointer.Read(disk, "/node"));
        pointer.Write(disk, "/node");
        Assert.Equal(pointer, StorePointer.Read(disk, "/node"));
        var bytes = disk.BytesOf($"/node/{StorePointer.FileName}");
        for (var bit = 0; bit < bytes.Length * 8; bit++)
        {
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
            Assert.Throws<LogDamageException>(() => StorePointer.Read(disk, "/node"));
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
        }
    }

    [Fact]
    public void Manifest_pointer_and_incoming_have_their_golden_bytes()
    {
        var disk = new SimulatedDisk();
        Golden.Matches("manifest.hex", _manifest.Encode());
        new StorePointer("store.12", 7, 3, RebuildPhase.CatchingUp, "the log was damaged at ß").Write(disk, "/node");
        Golden.Matches("store.current.hex", disk.BytesOf("/node/store.current"));
        StoreFolders.Open(disk, "/node").Receive(_manifest);
        Golden.Matches("incoming.hex", disk.BytesOf("/node/incoming"));
    }

    [Fact]
    public async Task Rows_that_are_still_read_stay_until_they_are_left()
    {
        var disk = new SimulatedDisk();
        var left = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        new StorePointer("store.2", 7, 3, RebuildPhase.None, "").Write(disk, "/node");
        var folders = StoreFolders.Open(disk, "/node");
        foreach (var rows in (int[])[1, 2, 3])
        {
            disk.Open($"/node/store.{rows}/CURRENT", DiskOpen.Create).Dispose();
        }

        var removal = folders.RemoveWhenReleasedAsync("/node/store.1", left.Task);
        folders.CleanRows();
        Assert.Equal(["store.1", "store.2"], disk.ListFolders("/node").Order());
        left.SetResult();
        await removal;
        Assert.Equal(["store.2"], disk.ListFolders("/node"));
    }

    [Theory]
    [InlineData((byte)RebuildPhase.None, 0)]
    [InlineData((byte)RebuildPhase.Clearing, 1)]
    [InlineData((byte)RebuildPhase.CatchingUp, 2)]
    [InlineData((byte)RebuildPhase.DamageRecorded, 3)]
    public void A_phase_keeps_its_number(byte phase, byte number) => Assert.Equal(number, phase);

    [Fact]
    public void A_header_says_whether_the_log_begins_anew()
    {
        Span<byte> bytes = stackalloc byte[SegmentHeader.Bytes];
        foreach (var anew in (ReadOnlySpan<bool>)[false, true])
        {
            var header = new SegmentHeader(5, 6, 7, 8, 9, 10, anew);
            header.Write(bytes);
            Assert.Null(SegmentHeader.TryRead(bytes, out var read));
            Assert.Equal(header, read);
        }
    }
}
