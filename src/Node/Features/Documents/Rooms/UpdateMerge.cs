namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Joins and splits valid Yjs updates, as <c>Y.mergeUpdates</c> and <c>Y.diffUpdate</c> do. A room joins its rows for
/// an editor that connects, and splits an editor's complete state that is too long for one row.
/// </summary>
/// <remarks>
/// Each Yjs client numbers the elements that it inserts, and such a number is a clock. If client 7 types "hello" first,
/// the update has one item, with the clocks 0 to 4 of client 7. It can be sliced into "he" (0 to 1) and "llo" (2 to 4).
/// Besides items, an update has removals: the clocks of deleted elements. Its outline lists both kinds of clocks.
/// </remarks>
internal static class UpdateMerge
{
    /// <summary>The bytes at which a part of a long state ends. Only a single item makes a part longer.</summary>
    private const int PartBytes = 2 << 20;

    /// <summary>The bytes to which a client's first new item is cut, if its content can be cut.</summary>
    private const int HeadBytes = 1 << 10;

    /// <summary>The items of some updates, each clock once, without the clocks in <paramref name="known"/>.</summary>
    public static UpdateBuilder Join(IEnumerable<byte[]> updates, ClockSet known)
    {
        var joined = new UpdateBuilder();
        foreach (var item in ItemsOf(updates, known))
        {
            joined.Add(item);
        }

        return joined;
    }

    /// <summary>
    /// Splits an editor's complete state into updates that each fit into a row. What is new comes first, so that the
    /// other editors get it at once.
    /// </summary>
    /// <remarks>
    /// For example, the rows have the clocks 0 to 899 of a client (<paramref name="stored"/>), and the state has 0 to
    /// 999. The first part then has 900 to 999 and all removals. The other parts repeat 0 to 899, so that all parts
    /// together can replace the old rows.
    /// </remarks>
    /// <returns>Null if a part is still too long.</returns>
    public static List<DocumentUpdate>? Split(DocumentUpdate state, ClockSet stored)
    {
        // DocumentLimits.Update is the most bytes that one row may hold.
        if (state.Bytes.Length <= DocumentLimits.Update)
        {
            return [state];
        }

        // 1. Build one update from the items (inserted content) that are not stored yet, and from all of the state's
        // removals (deleted content). Split that update if it is too long for one row.
        var unstoredItems = Join([state.Bytes], known: stored);
        var unstored = WithOutline(unstoredItems.Build(UpdateBuilder.Encode(state.Outline.Removals)));
        List<DocumentUpdate> parts =
            unstored.Bytes.Length <= DocumentLimits.Update ? [unstored] : SplitUnstored(unstored);

        // 2. All other items of the state, which the old rows have too.
        var storedItems = ItemsOf([state.Bytes], known: unstored.Outline.Items);
        parts.AddRange(Pack(storedItems));
        _ = parts.RemoveAll(static part => part.Outline.IsEmpty);
        return parts.TrueForAll(static part => part.Bytes.Length <= DocumentLimits.Update) ? parts : null;
    }

    /// <summary>
    /// Splits new content that is too long for one row, so that editors show none of it until they have all parts.
    /// </summary>
    /// <remarks>
    /// Yjs holds a client's items back until it has the clocks before them. So each client's first new clocks (its
    /// head) are sent last, together with the removals. If 900 to 999 are new, the parts may be 910 to 949, 950 to 999,
    /// and finally the head, 900 to 909.
    /// </remarks>
    private static List<DocumentUpdate> SplitUnstored(DocumentUpdate unstored)
    {
        var removals = UpdateBuilder.Encode(unstored.Outline.Removals);
        var heads = new UpdateBuilder();
        var rest = new List<EncodedItem>();
        var previousClient = -1L;
        foreach (var item in ItemsOf([unstored.Bytes], known: new ClockSet([])))
        {
            var restStart = item.Clocks.Start;
            var isClientsFirstItem = item.Clocks.Client != previousClient;
            if (isClientsFirstItem)
            {
                // The last part must fit into a row too. If it is full, the head stays with the rest. HeadBytes serves
                // as a margin here, because heads.Length leaves out some of the update's headers.
                var head = HeadOf(item);
                if (removals.Length + heads.Length + head.Bytes.Count <= DocumentLimits.Update - HeadBytes)
                {
                    heads.Add(head);
                    restStart = head.Clocks.End;
                }
            }

            previousClient = item.Clocks.Client;
            if (restStart < item.Clocks.End)
            {
                rest.Add(item.Slice(item.Clocks with { Start = restStart }));
            }
        }

        return [.. Pack(rest), WithOutline(heads.Build(removals))];
    }

    // Halves an item until its first part is short, or can't be cut any further.
    private static EncodedItem HeadOf(EncodedItem item)
    {
        while (
            item.Bytes.Count > HeadBytes
            && UpdateItem.Middle(item.Bytes, item.Clocks) is var middle
            && middle > item.Clocks.Start
        )
        {
            item = item.Slice(item.Clocks with { End = middle });
        }

        return item;
    }

    /// <summary>Puts items into updates without removals.</summary>
    private static IEnumerable<DocumentUpdate> Pack(IEnumerable<EncodedItem> items)
    {
        var noRemovals = UpdateBuilder.Encode(new ClockSet([]));
        var part = new UpdateBuilder();
        foreach (var item in items.SelectMany(HalveUntilShort))
        {
            if (part.Length > 0 && part.Length + item.Bytes.Count > PartBytes)
            {
                yield return WithOutline(part.Build(noRemovals));
                part = new UpdateBuilder();
            }

            part.Add(item);
        }

        yield return WithOutline(part.Build(noRemovals));
    }

    private static DocumentUpdate WithOutline(byte[] update) =>
        new(
            update,
            UpdateOutline.Read(update) ?? throw new InvalidDataException("a part of the document's state is corrupt")
        );

    /// <summary>
    /// Halves an item until its parts are short. Yjs joins all consecutively typed text into one item.
    /// </summary>
    private static IEnumerable<EncodedItem> HalveUntilShort(EncodedItem item)
    {
        if (item.Bytes.Count <= PartBytes)
        {
            return [item];
        }

        var middle = UpdateItem.Middle(item.Bytes, item.Clocks);
        // The item can't be cut.
        if (middle == item.Clocks.Start)
        {
            return [item];
        }

        return HalveUntilShort(item.Slice(item.Clocks with { End = middle }))
            .Concat(HalveUntilShort(item.Slice(item.Clocks with { Start = middle })));
    }

    // Yields the items of all updates, ordered by client and clock. Each clock comes once, and known clocks are cut
    // out. A run is a series of items of one client without a gap. One EncodedItem holds a whole run, which can't be
    // sliced, until TakeFirst splits off its items.
    private static IEnumerable<EncodedItem> ItemsOf(IEnumerable<byte[]> updates, ClockSet known)
    {
        var runs = new List<EncodedItem>();
        foreach (var update in updates)
        {
            AddRuns(update, runs);
        }

        // Runs of different updates may overlap, so this tracks how far the current client's clocks are done. After a
        // run with the clocks 0 to 9, a run with 5 to 14 yields only 10 to 14.
        var yielded = new ClockRange(Client: -1, Start: 0, End: 0);
        // Yjs applies an update fastest when the highest client comes first.
        foreach (var run in runs.OrderBy(static run => (-run.Clocks.Client, run.Clocks.Start)))
        {
            if (yielded.Client != run.Clocks.Client)
            {
                yielded = new ClockRange(run.Clocks.Client, Start: 0, End: 0);
            }

            var rest = run;
            while (rest.Bytes.Count > 0 && yielded.End < run.Clocks.End)
            {
                var item = TakeFirst(ref rest);

                // Cut off the clocks that were yielded already, and yield the slices between the known ones.
                var remaining = item.Clocks with
                {
                    Start = Math.Max(item.Clocks.Start, yielded.End),
                };
                while (known.FirstMissing(remaining) is { } missing)
                {
                    yield return item.Slice(missing);
                    remaining = remaining with { Start = missing.End };
                }

                yielded = yielded with { End = Math.Max(yielded.End, item.Clocks.End) };
            }
        }
    }

    /// <summary>Finds an update's runs: items that follow each other without a gap, which are kept as one.</summary>
    private static void AddRuns(byte[] update, List<EncodedItem> runs)
    {
        // An update has the number of clients, and for each: its number of items, its id, its first clock, its items.
        var reader = new WireReader(update);
        for (var clients = reader.Number(); clients > 0; clients--)
        {
            var items = reader.Number();
            var client = reader.Number();
            var clock = reader.Number();
            var isInRun = false;
            for (; items > 0; items--)
            {
                var offset = update.Length - reader.Rest.Length;
                // An item's first byte tells its kind. Read skips the rest, and returns how many clocks it takes.
                var info = reader.Byte();
                var clocks = new ClockRange(client, clock, clock + UpdateItem.Read(ref reader, info, client, clock));
                var end = update.Length - reader.Rest.Length;
                clock = clocks.End;
                // A gap is a placeholder for clocks that this update does not have.
                if (UpdateItem.IsGap(info))
                {
                    isInRun = false;
                }
                else if (isInRun)
                {
                    // Extend the last run by this item.
                    var runOffset = runs[^1].Bytes.Offset;
                    var runBytes = new ArraySegment<byte>(update, runOffset, end - runOffset);
                    runs[^1] = new EncodedItem(runs[^1].Clocks with { End = clock }, runBytes);
                }
                else
                {
                    runs.Add(new EncodedItem(clocks, new ArraySegment<byte>(update, offset, end - offset)));
                    isInRun = true;
                }
            }
        }
    }

    /// <summary>Returns a run's first item, and leaves the rest in <paramref name="run"/>.</summary>
    private static EncodedItem TakeFirst(ref EncodedItem run)
    {
        var reader = new WireReader(run.Bytes);
        var info = reader.Byte();
        var end = run.Clocks.Start + UpdateItem.Read(ref reader, info, run.Clocks.Client, run.Clocks.Start);
        var length = run.Bytes.Count - reader.Rest.Length;
        var first = new EncodedItem(run.Clocks with { End = end }, run.Bytes.Slice(0, length));
        run = new EncodedItem(run.Clocks with { Start = end }, run.Bytes.Slice(length));
        return first;
    }
}
