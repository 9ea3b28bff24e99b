using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Tests.Consensus.Log.Simulation;

namespace RaftCluster.Tests.Consensus.Log;

/// <summary>What can still be read of a corrupt log, and whether its end is known.</summary>
public sealed class LogRemainsTests
{
    // Three such entries fill a segment.
    private const int PayloadBytes = 1001;

    private static readonly bool[] _both = [false, true];

    private readonly SimulatedDisk _disk = new();

    [Fact]
    public void Exactly_one_case_matches_any_offset_and_each_is_used()
    {
        var matched =
            from isEntry in _both
            from followsCorruption in _both
            from isSealed in _both
            from isSyncedLater in _both
            select Assert.Single(
                LogRemainsCases.Offsets,
                one => one.Matches(isEntry, followsCorruption, isSealed, () => isSyncedLater)
            );

        Assert.Empty(LogRemainsCases.Offsets.Except(matched).Select(one => one.Label));
    }

    [Fact]
    public void Exactly_one_case_matches_any_segment_and_each_is_used()
    {
        var matched =
            from hasHeader in _both
            from isEmptyLaterLog in _both
            from endsInCorruption in _both
            select Assert.Single(
                LogRemainsCases.Segments,
                one => one.Matches(hasHeader, isEmptyLaterLog, endsInCorruption)
            );

        Assert.Empty(LogRemainsCases.Segments.Except(matched).Select(one => one.Label));
    }

    [Theory]
    [InlineData(2, "1 3 4 5 6", true)]
    [InlineData(3, "1 2 4 5 6", true)]
    [InlineData(5, "1 2 3 4 6", true)]
    [InlineData(6, "1 2 3 4 5", false)]
    public async Task Corrupt_entry_hides_the_end_only_if_it_is_the_last(int corrupt, string intact, bool hasEnd)
    {
        await WriteTwoSegmentsAsync();
        BytesFrom(corrupt)[LogRecord.HeaderBytes] ^= 1;

        Assert.Equal((intact, hasEnd), Read());
    }

    [Fact]
    public async Task Sealed_segment_is_read_on_although_no_record_proves_a_sync()
    {
        await WriteTwoSegmentsAsync();
        var salt = LogFolder.SaltOf(_disk, SimulatedLog.SegmentPath(1))!.Value;
        var offset = SegmentHeader.RecordsBegin + (2 * LogRecord.SizeOf(PayloadBytes));
        BytesFrom(2).Clear();
        var sameBatch = new LogRecord(PayloadBytes, SegmentHeader.RecordsBegin, Kind: 0, Index: 3, Term: 1, 1);
        sameBatch.Write(BytesFrom(3), new byte[PayloadBytes], salt, offset);

        Assert.Equal(("1 3 4 5 6", true), Read());
    }

    [Fact]
    public async Task Entry_that_no_later_sync_covers_is_a_torn_tail()
    {
        await WriteTwoSegmentsAsync();
        BytesFrom(6)[LogRecord.HeaderBytes..].Clear();

        Assert.Equal(("1 2 3 4 5", true), Read());
    }

    [Theory]
    [InlineData(1, "4 5 6", true)]
    [InlineData(2, "1 2 3", false)]
    public async Task Corrupt_header_hides_the_end_only_if_it_is_the_last(int segment, string intact, bool hasEnd)
    {
        await WriteTwoSegmentsAsync();
        _disk.BytesOf(SimulatedLog.SegmentPath(segment))[0] ^= 1;

        Assert.Equal((intact, hasEnd), Read());
    }

    [Fact]
    public async Task Empty_log_of_a_rebuild_keeps_the_end_of_the_log_before_it()
    {
        await WriteTwoSegmentsAsync();
        var sequence = LogFolder.FirstOfNextLog(1);
        var bytes = new byte[SegmentHeader.RecordsBegin];
        new SegmentHeader(sequence, Salt: 7, BaseIndex: 0, BaseTerm: 0, PreviousEnd: 0, PreviousSalt: 0).Write(bytes);
        using (var file = _disk.Open(SimulatedLog.SegmentPath(sequence), DiskOpen.Create))
        {
            file.Write(0, bytes);
        }

        Assert.Equal(("1 2 3 4 5 6", true), Read());
    }

    private async Task WriteTwoSegmentsAsync()
    {
        await using var log = SimulatedLog.Open(_disk);
        for (var count = 0; count < 6; count++)
        {
            var payload = Enumerable.Repeat((byte)1, PayloadBytes).ToArray();
            Assert.True(await log.SyncAsync(log.Append(1, LogEntryKind.Command, payload)));
        }
    }

    /// <summary>The bytes from an entry's record to the end of its segment.</summary>
    private Span<byte> BytesFrom(int index) =>
        _disk
            .BytesOf(SimulatedLog.SegmentPath(1 + ((index - 1) / 3)))
            .AsSpan(SegmentHeader.RecordsBegin + ((index - 1) % 3 * LogRecord.SizeOf(PayloadBytes)));

    private (string Intact, bool HasEnd) Read()
    {
        var found = new List<long>();
        var directory = Path.GetDirectoryName(SimulatedLog.SegmentPath(1))!;
        var remains = LogRemains.Read(_disk, directory, record => found.Add(record.Header.Index));
        Assert.Equal((1, found[^1]), remains.Last);
        return (string.Join(' ', found), remains.HasEnd);
    }
}
