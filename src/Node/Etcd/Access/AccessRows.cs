using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Access;

/// <summary>What becomes of a user's or a role's row.</summary>
/// <param name="Value">Its new value; null to delete it.</param>
/// <param name="Format">The oldest entry format whose readers understand that.</param>
/// <param name="Refusal">Why it stays as it is; null when it changes.</param>
internal readonly record struct RowEdit(byte[]? Value, byte Format = EntryFormats.OfRoles, EtcdStatus? Refusal = null)
{
    /// <summary>A refusal.</summary>
    public static implicit operator RowEdit(EtcdStatus refusal) => new(null, Refusal: refusal);

    /// <summary>A token is stored.</summary>
    public static RowEdit Of(TokenRow token) => new(token.ToJson(), token.Format);
}

/// <summary>Reads and edits the rows of users and roles.</summary>
/// <param name="api">What the node consists of.</param>
/// <param name="proposals">Proposes the edits.</param>
/// <param name="reads">Gives the views.</param>
internal sealed class AccessRows(NodeServices api, EtcdProposals proposals, EtcdReads reads)
{
    /// <summary>etcd's name for the role that may do everything.</summary>
    public const string Root = "root";

    private static readonly EtcdStatus _tooNew = new(
        StatusCode.FailedPrecondition,
        "raftcluster: roles with key ranges and short passwords need state version 5, which all members must have: "
        + "'raftctl status' shows them");

    /// <summary>The right of a role that is there without being defined; null for any other name.</summary>
    public static Right? FixedRightOf(string role) =>
        role == Root ? Right.Admin : Rights.Read(role) is not Right.Site and var right ? right : null;

    /// <summary>Answers from the newest rows.</summary>
    public async ValueTask<Reply> ReadAsync(EtcdCall call, Func<IRowReader, Reply> answer)
    {
        if (await reads.ConfirmAsync(call) is { } late)
        {
            return late;
        }

        using var rows = reads.Read();
        return answer(rows);
    }

    /// <summary>Edits a row, unless somebody else does so at the same time: then it looks again.</summary>
    /// <param name="call">The request.</param>
    /// <param name="table">The row's table.</param>
    /// <param name="name">Its key.</param>
    /// <param name="edit">Decides by the newest rows, and by the row if it is there.</param>
    /// <param name="answer">The answer for a success.</param>
    public async ValueTask<Reply> EditAsync(
        EtcdCall call, string table, string name, Func<IRowReader, Row?, RowEdit> edit, IMessage answer)
    {
        var key = Encoding.UTF8.GetBytes(name);
        while (true)
        {
            if (await reads.ConfirmAsync(call) is { } late)
            {
                return late;
            }

            Row? held;
            RowEdit next;
            using (var rows = reads.Read())
            {
                held = key.Length == 0 ? null : rows.Get(table, key, rows.Position.Revision);
                next = edit(rows, held);
            }

            if (next.Refusal is { } refusal)
            {
                return refusal;
            }

            var transaction = new Transaction(
                [],
                [Condition.OnNumber(table, key, ConditionSubject.Revision, Comparison.Equal, held?.Revision ?? 0)],
                [next.Value is { } value
                    ? new Operation.Put(table, key, value, SystemTables.ContentType)
                    : new Operation.Delete(table, key)],
                []);
            var format = table == SystemTables.Tokens ? Math.Max(next.Format, TokenName.FormatOf(name)) : next.Format;
            var (outcome, failed) = await proposals.ProposeAsync(
                EntryCodec.EncodeTransactionOf(format, transaction), call);
            if (outcome is null)
            {
                return failed == EtcdStatus.NotCapable && format == EntryFormats.OfRoles ? _tooNew : failed!;
            }

            if (outcome is Outcome.Transacted { Succeeded: true })
            {
                // The next request at this node must meet the new rights.
                await api.Session.CatchUpAsync();
                return Reply.Of(answer);
            }
        }
    }
}
