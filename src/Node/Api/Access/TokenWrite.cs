using System.Text;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Makes a token, or another one under its name.</summary>
/// <param name="name">Its name.</param>
/// <param name="row">What is kept of it.</param>
/// <param name="secret">Its secret, if this node made it; null when the caller did, and sent its hash.</param>
internal sealed class TokenWrite(string name, TokenRow row, string? secret) : PlainWrite(Encode(name, row))
{
    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) => outcome switch
    {
        // The secret is shown this once: after an answer that was lost nobody has it, and the token is made anew.
        Outcome.Transacted { Results: [OperationResult.Written written] } =>
            new Result.TokenMade(outcome.Revision, written.Version, name, row, secret is null || request.IsReplayed ? null : $"{name}.{secret}"),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };

    private static byte[] Encode(string name, TokenRow row)
    {
        var put = Transaction.Of(new Operation.Put(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), row.ToJson(), SystemTables.ContentType));
        // A node of an older version ends at a role that it does not know.
        return row.Right == Right.Site ? EntryCodec.EncodeTransactionOf(EntryFormats.OfLeaderless, put) : EntryCodec.EncodeTransaction(put);
    }
}
