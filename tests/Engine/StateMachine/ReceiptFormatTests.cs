using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;

namespace RaftCluster.Tests.StateMachine;

public sealed class ReceiptFormatTests
{
    private static readonly ClientRequest Request = new("caller", new Hash128(1, 2));
    private static readonly Outcome Written = new Outcome.Written(3, 4);

    [Fact]
    public void Envelope_with_an_attempt_keeps_its_bytes()
    {
        var key = new IdempotencyOptions("key", new Hash128(5, 6), 7, 8) { Attempt = new(Request, 9, -1) };

        Golden.Matches("envelope-9", Entries.Later(9, KeyProbe.Encode(key)));
        Assert.Equal(key with { Attempt = default }, KeyProbe.KeyOf(Golden.Read("envelope-9")));
    }

    [Fact]
    public void Unmarked_attempt_is_written_as_a_retry_that_is_never_in_doubt()
    {
        var key = new IdempotencyOptions("key", new Hash128(5, 6), 7, 8);

        Assert.Equal(
            KeyProbe.Encode(key with { Attempt = new(FirstTriedAt: long.MaxValue) }),
            KeyProbe.Encode(key with { Attempt = new() { IsUnmarked = true } })
        );
    }

    [Fact]
    public void Receipt_keeps_its_bytes_in_pages_entries_and_the_store()
    {
        var stored = new StoredOutcome(9, Request.Hash, Written, StoredOutcome.SharedFormat);

        Golden.Matches("receipt-page", new Receipt(Request, Written).ForPage());
        Golden.Matches("receipt-entry", Receipt.ForEntry(Golden.Read("receipt-page"), 7, 8));
        Golden.Matches("receipt-stored", stored.ToRecord());
        Assert.Equal(stored, StoredOutcome.Read(Golden.Read("receipt-stored")));
        Assert.Equal(
            (new IdempotencyOptions("\fcaller00000000000000010000000000000002", Request.Hash, 7, 8), Written),
            Receipt.ReadFromEntry(Golden.Read("receipt-entry"))
        );
    }
}
