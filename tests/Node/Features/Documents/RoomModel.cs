using RaftCluster.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>
/// Real rooms at two sites, among editors that hold clocks instead of text. A seed decides when messages arrive, when
/// writes commit or fail, when the feed and the link between the sites move, and when leaders die.
/// </summary>
internal sealed class RoomModel
{
    private static readonly CloseReason[] _refusals =
    [
        CloseReason.Busy,
        CloseReason.LeaderChanged,
        CloseReason.Busy with
        {
            IsForSpace = true,
        },
    ];

    private readonly Random _random;
    private readonly Site[] _sites;
    private readonly List<Person> _people = [];

    /// <summary>All that was called saved, or that another editor has seen.</summary>
    private readonly UpdateOutline _promised = Updates.Nothing();
    private TimeSpan _now;

    public RoomModel(int seed)
    {
        _random = new Random(seed);
        _sites = [new Site(Meters), new Site(Meters)];
        _people.AddRange(Enumerable.Range(1, 5).Select(id => new Person(id, _sites[id % 2]) { IsFaulty = id == 5 }));
    }

    public DocumentMeters Meters { get; } = new();

    public void Step()
    {
        var (person, site) = (_people[_random.Next(_people.Count)], _sites[_random.Next(2)]);
        Action step = _random.Next(2000) switch
        {
            0 => () => Crash(site),
            < 5 => () => Disconnect(person),
            < 12 => () => Commit(site, _refusals[_random.Next(_refusals.Length)]),
            < 40 => () => site.Room.Tick(_now += TimeSpan.FromSeconds(3)),
            < 80 => () => Connect(person),
            < 130 => () => person.Up.Enqueue(person.AskSaved()),
            < 650 => () => Type(person),
            < 1000 => () => PassUp(person, _random.Next(8)),
            < 1350 => () => PassDown(person, _random.Next(30)),
            < 1650 => () => Commit(site, refusal: null),
            < 1900 => () => site.Follow(_random.Next(8)),
            _ => () => Link(site),
        };
        step();
    }

    /// <summary>Lets all that is under way arrive, and checks what a new editor gets at each site.</summary>
    /// <param name="allReturn">Whether the editors come back. If not, only what was promised must be there.</param>
    public void Finish(bool allReturn)
    {
        var typed = UpdateOutline.Union([.. _people.Select(person => person.State)]);
        if (!allReturn)
        {
            Array.ForEach(_sites, Crash);
            _people.Clear();
        }

        _people.AddRange(_sites.Select((site, at) => new Person(100 + at, site)));
        for (var quiet = 0; quiet < 3; quiet = IsQuiet() ? quiet + 1 : 0)
        {
            _people.ForEach(Connect);
            _people.ForEach(person => PassDown(person, int.MaxValue));
            _people.ForEach(person => PassUp(person, int.MaxValue));
            foreach (var site in _sites)
            {
                Commit(site, refusal: null);
                Link(site);
                site.Follow(int.MaxValue);
            }
        }

        Assert.All(_people, person => Assert.True(person.State.Covers(allReturn ? typed : _promised), "a loss"));
        Assert.All(_people, person => Assert.True(typed.Covers(person.State), "something that nobody typed"));
    }

    private bool IsQuiet() =>
        _people.TrueForAll(person => person.Editor is { IsClosed: false })
        && Array.TrueForAll(_sites, site => site is { Write: null, Room.HasWrites: false, Unlinked.Count: 0 });

    private void Type(Person person)
    {
        var items = person.State.Items.Ranges;
        var range = items.IsEmpty ? default : items[_random.Next(items.Length)];
        var at = range.Start + _random.NextInt64(range.End - range.Start);
        var update =
            items.IsEmpty || _random.Next(4) > 0
                ? Updates.Insert(person.Id, person.Clock++)
                : Updates.Of([], new ClockRange(range.Client, at, at + 1));
        person.State.Add(UpdateOutline.Read(update)!);
        person.Up.Enqueue(Messages.OfUpdate(update));
    }

    private static void Connect(Person person)
    {
        if (person.Editor is { IsClosed: false })
        {
            return;
        }

        Disconnect(person);
        person.Site.Room.Join(person.Editor = new Editor(mayWrite: true));
        person.Up.Clear();
        person.Up.Enqueue(Messages.OfSyncRequest(person.State.Items));
    }

    private static void Disconnect(Person person)
    {
        if (person.Editor is { } editor)
        {
            person.Site.Room.Leave(editor);
            person.Editor = null;
        }
    }

    private static void PassUp(Person person, int most)
    {
        while (most-- > 0 && person.Editor is { } editor && person.Up.TryDequeue(out var message))
        {
            person.Site.Room.Receive(editor, EditorMessage.Read(message));
        }
    }

    private void PassDown(Person person, int most)
    {
        while (most-- > 0 && person.Editor?.TryTake(out var next) == true)
        {
            var message = next.Message ?? next.Sync!.ToMessage(row => DocumentRow.Read(person.Site.History[row.Id]));
            Take(person, EditorMessage.Read(message));
        }
    }

    private void Take(Person person, EditorMessage message)
    {
        switch (message)
        {
            case EditorMessage.Edit { Update.Outline: var outline }:
                Assert.True(person.Site.Committed.Covers(outline), "an editor sees what is not committed");
                person.State.Add(outline);
                _promised.Add(outline);
                break;
            case EditorMessage.SyncRequest { Known: var known }:
                var isFold = known.Ranges.IsEmpty && person.AnsweredOn == person.Editor;
                var leavesOut = person.IsFaulty && isFold && person.Editor!.OverflowReason is null;
                var state = leavesOut ? person.State with { Removals = new([]) } : person.State;
                person.AnsweredOn = person.Editor;
                person.Up.Enqueue(Updates.Answer(state.Beyond(known)));
                break;
            case EditorMessage.SaveCheck saved:
                var asked = person.Asked[BitConverter.ToInt32(saved.Message, 2)];
                Assert.True(person.Site.Committed.Covers(asked), "saved, and not committed");
                _promised.Add(asked);
                break;
        }
    }

    /// <summary>Decides the write that is under way, and begins the next.</summary>
    private void Commit(Site site, CloseReason? refusal)
    {
        if (site.Write is { } write)
        {
            if (refusal is null || (refusal.Code == CloseReason.Restart && _random.Next(2) == 0))
            {
                site.Store(write);
            }

            site.Room.Finish(write, write.IsEmpty ? null : refusal);
        }

        site.Write = site.Room.NextWrite();
    }

    private void Link(Site from)
    {
        while (from.Unlinked.TryDequeue(out var changes))
        {
            _sites.Single(site => site != from).Store(changes);
        }
    }

    private void Crash(Site site)
    {
        _people.FindAll(person => person.Site == site).ForEach(Disconnect);
        site.Open(Meters);
    }

    private sealed class Person(long id, Site site)
    {
        public long Id => id;

        public Site Site => site;

        /// <summary>Whether it leaves the removals out of its whole state.</summary>
        public bool IsFaulty { get; init; }

        public long Clock { get; set; }

        public UpdateOutline State { get; } = Updates.Nothing();

        public Editor? Editor { get; set; }

        public Editor? AnsweredOn { get; set; }

        public Queue<byte[]> Up { get; } = new();

        /// <summary>What it had at each message 102.</summary>
        public List<UpdateOutline> Asked { get; } = [];

        public byte[] AskSaved()
        {
            Asked.Add(UpdateOutline.Union([State]));
            return [Messages.Saved, 4, .. BitConverter.GetBytes(Asked.Count - 1)];
        }
    }

    private sealed class Site(DocumentMeters meters)
    {
        private readonly Dictionary<string, ReadOnlyMemory<byte>> _rows = [];
        private readonly Queue<List<RowChange>> _feed = new();
        private long _revision;

        public Room Room { get; private set; } = new(meters);

        public RoomWrite? Write { get; set; }

        public Dictionary<string, ReadOnlyMemory<byte>> History { get; } = [];

        public UpdateOutline Committed { get; } = Updates.Nothing();

        public Queue<List<RowChange>> Unlinked { get; } = new();

        public void Open(DocumentMeters meters)
        {
            (Room, Write) = (new Room(meters), null);
            _feed.Clear();
            foreach (var (id, value) in _rows)
            {
                Room.Apply(++_revision, [new RowChange(id, value)]);
            }
        }

        public void Store(RoomWrite write)
        {
            var changes = write.Removed.ConvertAll(id => new RowChange(id, null));
            if (write.Updates.Count > 0)
            {
                changes.Add(new RowChange(write.Id, DocumentRow.Write(write.Updates)));
            }

            Store(changes);
            Unlinked.Enqueue(changes);
        }

        public void Store(List<RowChange> changes)
        {
            foreach (var (id, value) in changes)
            {
                _rows.Remove(id);
                if (value is { } row)
                {
                    _rows[id] = History[id] = row;
                    DocumentRow.Read(row)!.ForEach(update => Committed.Add(update.Outline));
                }
            }

            _feed.Enqueue(changes);
        }

        public void Follow(int most)
        {
            while (most-- > 0 && _feed.TryDequeue(out var changes))
            {
                Room.Apply(++_revision, changes);
            }
        }
    }
}
