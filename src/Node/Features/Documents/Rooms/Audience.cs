using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Broadcasts messages to all editors of a room, which is an open Yjs document.</summary>
internal sealed class Audience(List<Editor> editors, RoomMemory memory)
{
    /// <summary>Broadcasts a message that is no update of the document, such as an editor's presence.</summary>
    public void Send(byte[] message, Editor? except) => Send(message, except, isUpdate: false);

    /// <summary>Broadcasts the new updates of one transaction.</summary>
    /// <param name="updates">Each update, with its author if that is an editor of this room.</param>
    public void SendUpdates(List<(DocumentUpdate Update, Editor? Author)> updates)
    {
        if (updates.Count > 1 && updates[0].Author is null)
        {
            // Merge updates that come from elsewhere into one message, because only the room's own writes are known to
            // be in their original order.
            var removals = ClockSet.Union(updates.Select(static one => one.Update.Outline.Removals));
            var insertions = UpdateMerge.Join(updates.Select(static one => one.Update.Bytes), known: new ClockSet([]));
            var message = insertions.Build(UpdateBuilder.Encode(removals), Messages.Update);
            Send(message, except: null, isUpdate: true);
            return;
        }

        foreach (var (update, author) in updates)
        {
            Send(Messages.OfUpdate(update.Bytes), except: author, isUpdate: true);
        }
    }

    private void Send(byte[] message, Editor? except, bool isUpdate)
    {
        // A long message counts against the room's memory budget once for all editors. If that fails, shared is null,
        // and each editor is charged for it.
        var shared = message.Length > MemoryBudget.MaxSmallSize ? memory.TryShare(message) : null;
        foreach (var editor in editors)
        {
            // An editor gets updates only after it has requested the document's state (IsListening). An earlier update
            // could remove text that the editor does not have yet.
            if (editor != except && (editor.IsListening || !isUpdate))
            {
                editor.Send(new Outgoing(message, Shared: shared));
            }
        }

        // Each editor has a reference to the shared message until it is sent. This drops the creator's reference.
        shared?.Release();
    }
}
