using RaftCluster.StateMachine;

namespace RaftCluster.Tests.StateMachine;

public sealed class SpanReaderTests
{
    [Fact]
    public void Sound_fields_are_checked_without_an_allocation()
    {
        static long Allocated()
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            var reader = new SpanReader("\u0001kv\0\0"u8, "an entry");
            _ = (reader.Flag("flag"), reader.Utf8Slice(2, "table").Length, reader.Text(maxLength: 1, "owner"));
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }

        // The runtime may allocate for itself in a first call.
        Assert.Equal(0, Enumerable.Range(0, 5).Min(_ => Allocated()));
    }

    [Fact]
    public void Wrong_field_is_named_with_its_offset() =>
        Assert.EndsWith(
            "an entry: table is not valid UTF-8, at offset 1",
            Assert
                .Throws<ExpectationException>(() => new SpanReader([0xFF], "an entry").Utf8Slice(1, "table").Length)
                .Message,
            StringComparison.Ordinal
        );
}
