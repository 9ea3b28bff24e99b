using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Sends messages to all editors of a room.</summary>
internal sealed class Audience(List<Editor> editors, RoomMemory memory)
{
    public void Send(byte[] message, Editor? except) => Send(message, except, isUpdate: false);

    /// <summary>Broadcasts the new updates of one transaction.</summary>
    /// <param name="updates">Each update, with its author if that is an editor of this room.</param>
    public void SendUpdates(List<(DocumentUpdate Update, Editor? Author)> updates)
    {
        if (updates.Count > 1 && updates[0].Author is null)
        {
            // Merge them into one message, because only the room's own writes are known to be in their original order.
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
        // Without a shared reservation, each editor needs one of its own.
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
