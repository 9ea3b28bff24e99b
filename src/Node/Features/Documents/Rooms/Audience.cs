using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Broadcasts messages to all editors of a room, which is an open Yjs document.</summary>
internal sealed class Audience(List<Editor> editors, RoomMemory memory)
{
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
            var joined = UpdateMerge.Join(updates.Select(static one => one.Update.Bytes), new ClockSet([]));
            Send(joined.Build(UpdateBuilder.Encode(removals), Messages.Update), except: null, isUpdate: true);
            return;
        }

        foreach (var (update, author) in updates)
        {
            Send(Messages.OfUpdate(update.Bytes), except: author, isUpdate: true);
        }
    }

    private void Send(byte[] message, Editor? except, bool isUpdate)
    {
        // A long message is charged to the room once. If that fails, each editor is charged for it.
        var shared = message.Length > MemoryBudget.MaxSmallSize ? memory.TryShare(message) : null;
        foreach (var editor in editors)
        {
            if (editor != except && (editor.IsListening || !isUpdate))
            {
                editor.Send(new Outgoing(message, Shared: shared));
            }
        }

        shared?.Release();
    }
}
