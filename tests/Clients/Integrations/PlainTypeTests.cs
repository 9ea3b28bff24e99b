using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

/// <summary>Tables of plain classes and records, without a serializer context.</summary>
public sealed class PlainTypeTests : AccountTests
{
    [Fact]
    public async Task First_example_of_the_manual_puts_patches_and_updates()
    {
        Assert.Equal(new Product("Tea", 5, 6), await TableExamples.FirstAsync(Url));
    }

    [Fact]
    public async Task Plain_class_works_in_transactions_filters_and_feeds()
    {
        await StoreAsync("{'unitPrice':1}");
        var items = Client.Table<Item>("t");
        var read = items.GetOperation("1");
        var start = (await items.GetAsync("1", null, Cancellation)).Row!.Revision;

        var result = await Client
            .Transaction()
            .Then(items.PutOperation("2", new() { UnitPrice = 2 }))
            .Then(items.PatchOperation("1", p => p.Set(x => x.UnitPrice, 9)), read)
            .CommitAsync(cancellation: Cancellation);
        var cheap = new RangeQuery { Where = [Filter.Number("unitPrice", Comparison.Less, 5)] };
        var feed = Client.Follow(new FeedQuery { Table = "t", From = start + 1 });
        var changes = (await feed.FirstAsync(Cancellation)).Changes;

        Assert.Equal((9, 3), (result.Of(read)!.Value.UnitPrice, result.Of(read)!.Value.Retries));
        Assert.Equal("2", Assert.Single((await items.ListPageAsync(cheap, cancellation: Cancellation)).Rows).Key);
        Assert.Equal([2, 9], changes.Select(one => one.After!.As<Item>().UnitPrice).Order());
        Assert.Equal(2, (await items.Rows.GetAsync("2", null, Cancellation)).Row!.As<Item>().UnitPrice);
    }

    [Fact]
    public async Task Update_keeps_fields_and_properties_without_a_public_setter()
    {
        await StoreAsync("{'balance':100,'tags':['x'],'size':{'item1':1,'item2':2}}");

        await Client.Table<Wallet>("t").UpdateAsync("1", wallet => wallet!.Deposit(5, "y"), null, Cancellation);

        Assert.Equal("{'balance':105,'tags':['x','y'],'size':{'item1':2,'item2':2}}", await StoredAsync());
    }

    [Fact]
    public async Task Update_fills_the_collections_and_fields_behind_properties()
    {
        await StoreAsync("{'owner':'a','counts':{'Tea':1},'notes':['x'],'tags':null,'total':100}");

        await Client.Table<Basket>("t").UpdateAsync("1", basket => basket!.Add("tea"), null, Cancellation);

        Assert.Equal(
            "{'owner':'a','counts':{'Tea':2},'notes':['x','tea'],'tags':['tea'],'total':101}",
            await StoredAsync()
        );
    }

    [Fact]
    public async Task Reading_fills_no_shared_list()
    {
        await StoreAsync("{'roles':['admin']}");

        var offer = (await Client.Table<Offer>("t").GetAsync("1", null, Cancellation)).Row!.Value;

        Assert.Equal("admin", Assert.Single(offer.Roles));
        Assert.Empty(new Offer().Roles);
    }

    [Fact]
    public async Task Reading_fills_the_list_that_a_constructor_has_wrapped()
    {
        await StoreAsync("{'name':'a','items':[1,2]}");

        var watched = (await Client.Table<Watched>("t").GetAsync("1", null, Cancellation)).Row!.Value;

        Assert.Equal(2, watched.Count());
    }

    [Theory]
    [InlineData("put")]
    [InlineData("update")]
    public async Task Write_stores_a_sequence_that_gives_its_elements_once(string call)
    {
        await StoreAsync("{}");
        var crates = Client.Table<Crate<IEnumerable<int>>>("t");
        HashSet<int> seen = [];
        var crate = new Crate<IEnumerable<int>>(Enumerable.Range(1, 2).Where(seen.Add));

        await (
            call == "put"
                ? (Task)crates.PutAsync("1", crate, null, Cancellation)
                : crates.UpdateAsync("1", _ => crate, null, Cancellation)
        );

        Assert.Equal("{'content':[1,2]}", await StoredAsync());
    }

    [Fact]
    public void Type_with_a_view_that_cannot_be_read_back_is_rejected()
    {
        var failed = Assert.Throws<NotSupportedException>(() => Client.Table<Shelf>("t"));

        Assert.Contains("property books", failed.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Property_that_a_constructor_may_derive_is_rejected()
    {
        await StoreAsync("{'text':'new text','words':['old']}");

        var value = Assert.Throws<NotSupportedException>(() => Client.Table<Person>("t"));
        var list = await Assert.ThrowsAsync<NotSupportedException>(() =>
            Client.Table<Sentence>("t").GetAsync("1", null, Cancellation)
        );

        Assert.Throws<NotSupportedException>(() => Client.Table<Crate<Rectangle>>("t"));
        Assert.Contains("property full is read-only", value.Message, StringComparison.Ordinal);
        Assert.Contains("property words is read-only", list.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Property_that_a_setter_or_a_struct_may_derive_is_rejected()
    {
        await StoreAsync("{'content':{'text':'new text','words':['old']}}");

        Assert.Throws<NotSupportedException>(() => Client.Table<Bill>("t"));
        Assert.Throws<NotSupportedException>(() => Client.Table<Post>("t"));
        var failed = await Assert.ThrowsAsync<NotSupportedException>(() =>
            Client.Table<Crate<Phrase>>("t").GetAsync("1", null, Cancellation)
        );

        Assert.Contains("property words is read-only", failed.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Struct_reads_the_property_that_its_constructor_takes()
    {
        await StoreAsync("{'content':{'amount':5}}");

        var crate = (await Client.Table<Crate<Money>>("t").GetAsync("1", null, Cancellation)).Row!.Value;

        Assert.Equal(5, crate.Content.Amount);
    }

    [Fact]
    public async Task Value_that_would_not_be_read_back_is_rejected_by_each_write()
    {
        await StoreAsync("{'name':'a'}");

        await AssertRejectedAsync(new System.Collections.ObjectModel.ReadOnlyCollection<int>([1]));
        await AssertRejectedAsync(Email.Of("a@example.com"));

        Assert.Equal("{'name':'a'}", await StoredAsync());

        async Task AssertRejectedAsync<T>(T content)
        {
            var (crates, crate) = (Client.Table<Crate<T>>("t"), new Crate<T>(content));
            await Assert.ThrowsAsync<NotSupportedException>(() => crates.PutAsync("1", crate, null, Cancellation));
            await Assert.ThrowsAsync<NotSupportedException>(() =>
                crates.UpdateAsync("1", _ => crate, null, Cancellation)
            );
            Assert.Throws<NotSupportedException>(() => crates.PutOperation("1", crate));
            Assert.Throws<NotSupportedException>(() => crates.PatchOperation("1", p => p.Set(x => x.Content, content)));
        }
    }

    [Fact]
    public async Task Null_that_an_attribute_omits_is_never_read_as_the_initializer()
    {
        await StoreAsync("{}");
        var notes = Client.Table<OmitsNull>("t");

        await notes.PutAsync("1", new OmitsNull { Note = null }, null, Cancellation);
        await notes.UpdateAsync("1", row => row! with { Count = 1 }, null, Cancellation);

        Assert.Equal("{'note':null,'count':1}", await StoredAsync());
    }

    [Fact]
    public void Collection_that_a_row_would_change_is_rejected()
    {
        AssertRejected(new Stack<int>(), "reverse order");
        AssertRejected(new List<System.Collections.Immutable.ImmutableStack<int>>(), "reverse order");
        AssertRejected(new PageOfNumbers(7), "not its property Total");
        AssertRejected<List<int>>(new PageOfNumbers(7), "not its property Total");
        AssertRejected<IReadOnlyList<int>>(new PageOfNumbers(7), "not its property Total");

        void AssertRejected<T>(T content, string reason) =>
            Assert.Contains(
                reason,
                Assert
                    .Throws<NotSupportedException>(() => Client.Table<Crate<T>>("t").PutOperation("1", new(content)))
                    .Message,
                StringComparison.Ordinal
            );
    }

    [Fact]
    public async Task Iterator_is_stored_as_its_elements()
    {
        await StoreAsync("{}");

        await Client.Table<Crate<IEnumerable<int>>>("t").PutAsync("1", new(Twice(4)), null, Cancellation);

        Assert.Equal("{'content':[4,4]}", await StoredAsync());

        static IEnumerable<int> Twice(int number)
        {
            yield return number;
            yield return number;
        }
    }

    [Fact]
    public async Task Update_keeps_a_null_over_an_initializer_and_adds_no_computed_time()
    {
        await StoreAsync("{'ends':null,'seats':1}");

        await Client.Table<Trial>("t").UpdateAsync("1", trial => trial! with { Seats = 2 }, null, Cancellation);

        Assert.Equal("{'ends':null,'seats':2}", await StoredAsync());
    }

    [Theory]
    [InlineData("price")]
    [InlineData("tags")]
    [InlineData("notes")]
    public async Task Update_of_private_data_behind_a_computed_property_is_rejected(string property)
    {
        await StoreAsync("{'name':'a'}");

        var failed = await Assert.ThrowsAsync<NotSupportedException>(() =>
            Client.Table<Hidden<string>>("t").UpdateAsync("1", row => row!.Change(property, "x"), null, Cancellation)
        );

        Assert.Contains($"$.{property} ", failed.Message, StringComparison.Ordinal);
        Assert.Equal("{'name':'a'}", await StoredAsync());
    }

    [Fact]
    public async Task Computed_properties_may_use_private_fields_that_lose_nothing()
    {
        await StoreAsync("{}");
        var lines = Client.Table<Position>("t");

        await lines.PutAsync("1", new(4) { Name = " tea " }, null, Cancellation);

        var line = (await lines.GetAsync("1", null, Cancellation)).Row!.Value;
        Assert.Equal(("tea", 3, 4, 8), (line.Name, line.Length, line.Count, line.Tax));
    }

    [Fact]
    public async Task Derived_object_that_would_lose_data_is_rejected()
    {
        await StoreAsync("{'name':'a'}");
        var animals = Client.Table<Animal>("t");

        var failed = await Assert.ThrowsAsync<NotSupportedException>(() =>
            animals.PutAsync("1", new Dog("b", "pug"), null, Cancellation)
        );

        Assert.Contains("'breed'", failed.Message, StringComparison.Ordinal);
        Assert.Equal("{'name':'a'}", await StoredAsync());
    }

    [Fact]
    public async Task Defaults_are_numbers_and_booleans_and_text_needs_quotes()
    {
        Column[] columns =
        [
            new Column("a", ColumnType.Boolean).WithDefault(true),
            new Column("b", ColumnType.Number).WithDefault(-7),
            new Column("c", ColumnType.Number).WithDefault(4.25m),
            new Column("d", ColumnType.Number).WithDefault(0.1),
        ];

        await StoreAsync("{}", new() { Columns = [.. columns] });

        Assert.Equal("{'a':true,'b':-7,'c':4.25,'d':0.1}", await StoredAsync());
        Assert.Throws<ArgumentOutOfRangeException>(() => columns[3].WithDefault(double.NaN));
        var text = Assert.Throws<JsonException>(() => new Column("plan", ColumnType.Text).WithDefault("trial"));
        Assert.Contains("'plan' must be JSON", text.Message, StringComparison.Ordinal);
    }

    private sealed class Item
    {
        public int UnitPrice { get; set; }

        public int Retries { get; init; } = 3;
    }

    private record Animal(string Name);

    private sealed record Dog(string Name, string Breed) : Animal(Name);

    private sealed record Crate<T>(T Content);

    private sealed class Email
    {
        private Email(string address) => Address = address;

        public string Address { get; }

        public static Email Of(string address) => new(address);
    }

    private sealed record Person(string First, string Last)
    {
        public string Full { get; } = $"{First} {Last}";
    }

    private readonly record struct Rectangle(int Width, int Height)
    {
        public int Area { get; } = Width * Height;
    }

    private readonly struct Money(decimal amount)
    {
        public decimal Amount { get; } = amount;
    }

    private sealed record Sentence(string Text)
    {
        public List<string> Words { get; } = [.. Text.Split(' ')];
    }

    private readonly record struct Phrase(string Text)
    {
        public List<string> Words { get; } = [.. Text.Split(' ')];
    }

    private sealed class Post
    {
        private List<string> _words = ["untitled"];

        public string Text
        {
            get => string.Join(' ', _words);
            set => _words = [.. value.Split(' ')];
        }

        public IReadOnlyList<string> Words => _words;
    }

    private sealed class Bill
    {
        private readonly int _total;

        public int[] Lines
        {
            get;
            init => (field, _total) = (value, value.Sum());
        } = [];

        public int Total => _total;
    }

    private sealed record Trial
    {
        public int Seats { get; init; }

        public DateTime? Ends { get; } = DateTime.UtcNow;

        public DateTime Reminder => Ends ?? DateTime.UnixEpoch.AddYears(50);
    }

    private sealed class Watched
    {
        private readonly System.Collections.ObjectModel.ReadOnlyCollection<int> _view;

        public Watched(string name)
        {
            ArgumentNullException.ThrowIfNull(name);
            (Name, _view) = (name, Items.AsReadOnly());
        }

        public string Name { get; }

        public List<int> Items { get; } = [];

        public int Count() => _view.Count;
    }

    private static class Defaults
    {
        public static readonly List<string> NoRoles = [];
    }

    private sealed class Hidden<T>
    {
        private readonly List<T> _tags = [];
        private int _price;

        public int Price => _price + 20;

        public IEnumerable<T> Tags
        {
            get
            {
                foreach (var tag in _tags)
                {
                    yield return tag;
                }
            }
        }

        public T[] Notes => CopyNotes();

        private List<T> OwnNotes { get; } = [];

        public Hidden<T> Change(string property, T element)
        {
            _price += property == "price" ? 1 : 0;
            _tags.AddRange(property == "tags" ? [element] : []);
            OwnNotes.AddRange(property == "notes" ? [element] : []);
            return this;
        }

        private T[] CopyNotes() => [.. OwnNotes];
    }

    private sealed class Position(int count)
    {
        private readonly int _rate = 2;
        private string? _name;

        public string Name
        {
            get => _name ?? "";
            set => _name = value.Trim();
        }

        public int Length => _name?.Length ?? 0;

        public int Count => count;

        public int Tax => count * _rate;

        public string Tracking => $"{_name}-{Guid.NewGuid()}";
    }

    private sealed class Offer
    {
        public List<string> Roles { get; } = Defaults.NoRoles;
    }

    private sealed record Shelf
    {
        public IReadOnlyList<string> Books { get; } = [];
    }

    private sealed class Basket(IReadOnlyList<string>? history, string owner)
    {
        private readonly List<string> _notes = [];

        public string Owner { get; } = owner;

        public IReadOnlyList<string>? History { get; } = history;

        public Dictionary<string, int> Counts { get; } = new(StringComparer.OrdinalIgnoreCase);

        public IReadOnlyList<string> Notes => _notes;

        public List<string> Tags { get; } = [];

        public int Total { get; private set; }

        public Basket Add(string item)
        {
            Counts[item]++;
            _notes.Add(item);
            Tags.Add(item);
            Total++;
            return this;
        }
    }

    private sealed class Wallet
    {
        public int Balance { get; private set; }

        public List<string> Tags { get; } = [];

        public (int Coins, int Notes) Size { get; private set; }

        public Wallet Deposit(int amount, string tag)
        {
            (Balance, Size) = (Balance + amount, (Size.Coins + 1, Size.Notes));
            Tags.Add(tag);
            return this;
        }
    }

    private sealed class PageOfNumbers(int total) : List<int>
    {
        public PageOfNumbers()
            : this(0) { }

        public int Total => total;
    }

    private sealed record OmitsNull
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Note { get; set; } = "none";

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public int Count { get; set; }
    }
}
