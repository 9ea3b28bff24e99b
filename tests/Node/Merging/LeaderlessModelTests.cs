using System.Text;
using CsCheck;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.Merging;

/// <summary>Merged rows without a leader show what the model says, on every copy and after every step.</summary>
public sealed class LeaderlessModelTests
{
    [Fact, Long]
    public void Copies_show_what_the_model_says() =>
        Gen.Int.Seeded().Sample(static seed => new MergeScript(new Copies(), seed).Run(steps: 40), iter: 300);

    /// <summary>The records of three copies, which write with <c>w=1</c>.</summary>
    private sealed class Copies : IElementPlaces
    {
        private readonly ReadOnlyMemory<byte>[] _records = new ReadOnlyMemory<byte>[MergeScript.Places];
        private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddYears(50));
        private readonly ReplicaClock _clock;
        private TableDefinition _table = TableDefinition.Free;

        public Copies() => _clock = new ReplicaClock(_time, TimeSpan.FromSeconds(30));

        public bool HasContexts => true;

        public void Define(string columns) =>
            _table = StoredDefinition.Read(
                Encoding.UTF8.GetBytes(
                    $$"""{"key":"given","leaderless":{},"conflicts":"merge","columns":{{columns}}}"""
                )
            );

        public (string? Json, string? Context) Get(int place)
        {
            var row = ReplicaRecord.TryRead(_records[place])!;
            var context = ReadContext
                .Of(MergedRowExpiry.At(row.Merged ?? MergedRow.None, _clock.Now), _table.Forms)
                .Write([]);
            return RowView.Live(row, _clock.Now) is [var shown]
                ? (Encoding.UTF8.GetString(new RowShape(_table).Apply(shown.Value).Span), context)
                : (null, context);
        }

        public void Put(int place, string json, long ttlMs, string? context) =>
            Write(
                place,
                new RequestedWrite
                {
                    Value = Encoding.UTF8.GetBytes(json),
                    TtlMs = ttlMs,
                    Context = context,
                }
            );

        public void Add(int place, string column, string amount) => Step(place, StepKind.Add, column, amount);

        public void Change(int place, string column, string element, bool adds) =>
            Step(place, adds ? StepKind.AddElement : StepKind.RemoveElement, column, element);

        public void Delete(int place) => Write(place, new RequestedWrite());

        public void Tell(int from, int to)
        {
            var merged = ReplicaRecord.Merge(_records[to], _records[from]);
            Assert.Equal(merged.ToArray(), ReplicaRecord.Merge(_records[from], _records[to]).ToArray());
            _records[to] = merged;
        }

        public void Pass(long milliseconds) => _time.Advance(TimeSpan.FromMilliseconds(milliseconds));

        private void Step(int place, StepKind kind, string column, string json) =>
            Write(place, new RequestedWrite { Steps = [new RowStep(kind, column, Encoding.UTF8.GetBytes(json))] });

        private void Write(int place, RequestedWrite wanted)
        {
            var read = wanted.Context is { } context ? ReadContext.Read(context, []) : null;
            var write = new VersionedWrite(_table, wanted with { }, _clock, MaxItems: int.MaxValue)
            {
                MergedRowContext = read,
                ReplacedVersions = read?.Seen,
            };
            var stamped = write.Add(ReplicaRecord.TryRead(_records[place])!, (ulong)place + 1, floor: 0);
            Assert.Null(stamped.Rejection);
            _records[place] = stamped.Record;
        }
    }
}
