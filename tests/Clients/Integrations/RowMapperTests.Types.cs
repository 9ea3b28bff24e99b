using System.Text.Json.Serialization;

namespace RaftCluster.Tests.Integrations;

public sealed partial class RowMapperTests
{
    internal sealed record Plain(string Name, int Count, bool On);

    internal sealed record Constructed(int Stock = 5, string? Note = "new");

    internal sealed record Initialized
    {
        public bool Mail { get; init; } = true;

        public string? Plan { get; init; } = "free";

        public DateOnly Day { get; init; } = new(2027, 1, 3);
    }

    internal sealed record Demanding
    {
        public required string? Plan { get; init; }

        public required Guid Id { get; init; }
    }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    internal sealed record Switches
    {
        public bool Mail { get; init; } = true;

        public string? Theme { get; init; } = "dark";
    }

    internal sealed record Profile(Switches Switches, List<Switches> Devices);

    internal sealed record Card(string Number, int Month)
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool Saved { get; init; } = true;

        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Label { get; init; } = "card";
    }

    internal sealed record Bank(string Iban);

    [JsonUnion(TypeClassifier = typeof(JsonUnionTypeStructuralClassifier))]
    internal union Payment(Card, Bank);

    internal sealed record Invoice(Payment Payment);

    internal union Amount(int, string);

    internal sealed record Reading(Amount Amount);

    [JsonPolymorphic(InferClosedTypePolymorphism = true)]
    internal closed record Shape;

    internal sealed record Circle(int Radius) : Shape;

    internal sealed record Square(int Side) : Shape
    {
        public bool Filled { get; init; } = true;
    }

    internal sealed record Drawing(Shape Main, List<Shape> Others);

    internal sealed class Counter
    {
        [JsonInclude]
        public int Count { get; private set; }

        public bool IsEmpty => Count == 0;

        public Counter Add(int amount)
        {
            Count += amount;
            return this;
        }
    }

    internal sealed class Wallet
    {
        public int Balance { get; private set; }

        public Wallet Deposit(int amount)
        {
            Balance += amount;
            return this;
        }
    }

    internal sealed class Post
    {
        private readonly List<string> _tags = [];

        public IReadOnlyList<string> Tags => _tags;

        public Post Tag(string tag)
        {
            _tags.Add(tag);
            return this;
        }

        public Post Untag(string tag)
        {
            _ = _tags.Remove(tag);
            return this;
        }
    }

    internal sealed record Position(int Price, int Count)
    {
        public int Total { get; } = Price * Count;
    }

    internal sealed class Tally
    {
        public int Count = 7;

        [JsonIgnore]
        public string? Secret = "secret";

        public int Twice => Count * 2;
    }

    internal sealed record Route(string Name, (int X, int Y) At, List<(string, bool)> Stops);

    internal sealed class Ticket(string id)
    {
        public string Id { get; } = id;

        public string? State { get; private set; } = "new";

        public void Pay() => State = "paid";
    }

    internal sealed class Generated
    {
        public Guid Id { get; } = Guid.NewGuid();

        public Bank Bank { get; } = new($"{Guid.NewGuid()}");
    }

    internal sealed class Purse
    {
        private int _balance = 10;

        public string? Name { get; set; }

        public int Balance => _balance;

        public void Deposit(int amount) => _balance += amount;
    }

    internal class Ledger
    {
        private long _cents;

        public decimal Balance => _cents / 100m;

        public void Deposit(long cents) => _cents += cents;

        protected long Cents() => _cents;
    }

    internal sealed class Credit : Ledger
    {
        private readonly List<string> _events = [];

        public int Limit { get; set; }

        public List<int> Fees { get; set; } = [];

        public long Available => Limit + (Cents() / 100);

        public int Charges => Fees.Sum(fee => fee * Limit);

        public IEnumerable<string> Events
        {
            get
            {
                foreach (var one in _events)
                {
                    yield return one;
                }
            }
        }
    }

    internal sealed record Sale(int Price, int Count)
    {
        public int Total => Price * Count;

        public long Age => Environment.TickCount64 - Count;
    }

    [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
    internal sealed class Filled
    {
        public List<string> Tags { get; } = [];
    }

    internal record Animal(string Name);

    internal sealed record Dog(string Name, string Breed) : Animal(Name);

    internal sealed record Item(string Sku, int Count);

    internal sealed record Basket(List<Item> Items);

    [JsonSerializable(typeof(Plain))]
    [JsonSerializable(typeof(Constructed))]
    [JsonSerializable(typeof(Initialized))]
    [JsonSerializable(typeof(Demanding))]
    [JsonSerializable(typeof(Profile))]
    [JsonSerializable(typeof(Invoice))]
    [JsonSerializable(typeof(Reading))]
    [JsonSerializable(typeof(Drawing))]
    [JsonSerializable(typeof(Shape))]
    [JsonSerializable(typeof(Counter))]
    [JsonSerializable(typeof(Wallet))]
    [JsonSerializable(typeof(Post))]
    [JsonSerializable(typeof(Position))]
    [JsonSerializable(typeof(Tally))]
    [JsonSerializable(typeof(Route))]
    [JsonSerializable(typeof(Ticket))]
    [JsonSerializable(typeof(Generated))]
    [JsonSerializable(typeof(Purse))]
    [JsonSerializable(typeof(Credit))]
    [JsonSerializable(typeof(Sale))]
    [JsonSerializable(typeof(Filled))]
    [JsonSerializable(typeof(Animal))]
    [JsonSerializable(typeof(Basket))]
    internal sealed partial class TypesJson : JsonSerializerContext;
}
