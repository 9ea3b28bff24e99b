using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Sends messages to all editors of a room.</summary>
internal sealed class Audience(List<Editor> editors, RoomMemory memory)
{
    public void Send(byte[] message, Editor? but) => Send(message, but, isUpdate: false);

    /// <summary>Broadcasts the new updates of one transaction.</summary>
    /// <param name="news">Each update, with its author if that is an editor of this room.</param>
    public void SendUpdates(List<(DocumentUpdate Update, Editor? Author)> news)
    {
        if (news.Count > 1 && news[0].Author is null)
        {
            // Merge them into one message, because only the room's own writes are known to be in their original order.
            var removals = ClockSet.Union(news.Select(static one => one.Update.Outline.Removals));
            var joined = UpdateMerge.Join(news.Select(static one => one.Update.Bytes), new ClockSet([]));
            Send(joined.Build(UpdateBuilder.Encode(removals), Messages.Update), but: null, isUpdate: true);
            return;
        }

        foreach (var (update, author) in news)
        {
            Send(Messages.OfUpdate(update.Bytes), but: author, isUpdate: true);
        }
    }

    private void Send(byte[] message, Editor? but, bool isUpdate)
    {
        // Without a shared reservation, each editor needs one of its own.
        var shared = message.Length > MemoryBudget.Small ? memory.TryShare(message) : null;
        foreach (var editor in editors)
        {
            if (editor != but && (editor.IsListening || !isUpdate))
            {
                editor.Send(new Outgoing(message, Shared: shared));
            }
        }

        shared?.Release();
    }
}
