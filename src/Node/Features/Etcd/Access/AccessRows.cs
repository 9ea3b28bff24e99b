using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Access;

/// <summary>A change to the row of a user or a role, or the rejection of that change.</summary>
/// <param name="Value">Its new value; null to delete it.</param>
/// <param name="Rejection">Why the change is rejected; null if it is accepted.</param>
internal readonly record struct RowEdit(byte[]? Value, EtcdStatus? Rejection = null)
{
    public static implicit operator RowEdit(EtcdStatus rejection) => new(null, Rejection: rejection);
}

/// <summary>Reads and edits the system rows that store users and roles, for etcd's Auth service.</summary>
internal sealed class AccessRows(NodeSession session, EtcdProposals proposals, EtcdReads reads)
{
    /// <summary>etcd's name for the role that may do everything.</summary>
    public const string Root = "root";

    /// <summary>The right of a built-in role; null for any other name.</summary>
    public static Right? BuiltInRightOf(string role)
    {
        if (role == Root)
        {
            return Right.Admin;
        }

        return Rights.Read(role) is var right && !Rights.IsForNodes(right) ? right : null;
    }

    /// <summary>Builds a response from a linearizable read of the rows.</summary>
    public async ValueTask<Reply> ReadAsync(EtcdCall call, Func<IRowReader, Reply> response)
    {
        if (await reads.ConfirmAsync(call) is { } error)
        {
            return error;
        }

        using var rows = reads.Read();
        return response(rows);
    }

    /// <summary>Edits a row with compare-and-swap, and retries if the row was changed concurrently.</summary>
    /// <param name="edit">
    /// Computes the edit from the current rows and from the row, which is null if it does not exist.
    /// </param>
    public async ValueTask<Reply> EditAsync(
        EtcdCall call,
        string table,
        string name,
        Func<IRowReader, Row?, RowEdit> edit,
        IMessage response
    )
    {
        var key = Encoding.UTF8.GetBytes(name);
        while (true)
        {
            if (await reads.ConfirmAsync(call) is { } error)
            {
                return error;
            }

            Row? current;
            RowEdit next;
            Operation[] notices;
            using (var rows = reads.Read())
            {
                current = key.Length == 0 ? null : rows.Get(table, key, rows.Position.Revision);
                next = edit(rows, current);
                notices = next.Rejection is null
                    ? RevocationNotices.OfChange(call.Node, rows, table, name, next.Value)
                    : [];
            }

            if (next.Rejection is { } rejection)
            {
                return rejection;
            }

            // The revision 0 means that the row must still be absent.
            var expectedRevision = current?.Revision ?? 0;
            var transaction = new Transaction(
                Requires: [],
                If: [Condition.OnNumber(table, key, ConditionSubject.Revision, Comparison.Equal, expectedRevision)],
                Then:
                [
                    next.Value is { } value
                        ? new Operation.Put(table, key, value, SystemTables.ContentType)
                        : new Operation.Delete(table, key),
                    .. notices,
                ],
                Else: []
            );

            var (outcome, failed) = await proposals.ProposeAsync(EntryCodec.EncodeTransaction(transaction), call);
            // The status has a response if the leader has served the whole call.
            if (failed is { Response: null })
            {
                return failed;
            }

            if (outcome is null or Outcome.Transacted { Succeeded: true })
            {
                // The next request on this node must see the new rights.
                await session.CatchUpAsync();
                return Reply.Of(response);
            }
        }
    }
}
