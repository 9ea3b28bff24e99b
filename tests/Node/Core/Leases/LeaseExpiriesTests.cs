using CsCheck;
using RaftCluster.Node.Core.Leases;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <summary>The heap with lazy places against a plain table of deadlines.</summary>
public sealed class LeaseExpiriesTests
{
    private enum Act
    {
        Add,
        Remove,
        KeepAlive,
        Hold,
        LetGo,
        TakeDue,
        PutBack,
        Advance,
    }

    private static readonly Gen<(Act Act, int Id, int Ticks)> Steps = Gen.Select(
        Gen.Enum<Act>(),
        Gen.Int[1, 12],
        Gen.Int[1, 20]
    );

    [Fact]
    public void Renewal_by_another_site_takes_back_a_proposed_end()
    {
        var (book, second) = (new LeaseExpiries(), TimeSpan.FromSeconds(1));
        book.Renew(1, 1, 10 * second, expiresAt: 3 * second);
        var due = Assert.Single(book.TakeDue(3 * second, 10));

        book.Renew(1, 2, 10 * second, expiresAt: 12 * second);

        Assert.False(book.Remove(due.Id, due.Created));
        Assert.Empty(book.TakeDue(11 * second, 10));
        Assert.Equal([new DueLease(1, 2)], book.TakeDue(12 * second, 10));
    }

    [Fact]
    public void Shortening_spares_a_lease_that_was_kept_alive_meanwhile()
    {
        var (book, second) = (new LeaseExpiries(), TimeSpan.FromSeconds(1));
        book.Add(1, 1, 10 * second, TimeSpan.Zero);
        book.Add(2, 2, 10 * second, TimeSpan.Zero);
        // It came while the leases were being loaded.
        book.KeepAlive(2, -second);

        book.Shorten(1, 1, 3 * second);
        book.Shorten(2, 2, 3 * second);

        Assert.Equal([new DueLease(1, 1)], book.TakeDue(3 * second, 10));
        Assert.Empty(book.TakeDue(9 * second, 10));
    }

    [Fact]
    public void Book_does_what_a_table_of_deadlines_does() =>
        Steps
            .Array[1, 200]
            .Seeded()
            .Sample(steps =>
            {
                var (book, plain, now, made) = (new LeaseExpiries(), new Dictionary<long, Plain>(), TimeSpan.Zero, 0L);
                foreach (var (act, id, ticks) in steps)
                {
                    var lease = plain.GetValueOrDefault(id);
                    var term = TimeSpan.FromTicks(ticks);
                    switch (act)
                    {
                        case Act.Add:
                            made++;
                            book.Add(id, lease?.Created ?? made, term, now);
                            plain.TryAdd(id, new Plain(made, term, now + term));
                            break;
                        case Act.Remove:
                            // One that had the id before, and then this one.
                            Assert.False(book.Remove(id, lease is null ? 1 : lease.Created - 1));
                            Assert.Equal(lease is not null, book.Remove(id, lease?.Created ?? 1));
                            plain.Remove(id);
                            break;
                        case Act.KeepAlive:
                            // From a moment ago: never takes time away.
                            var from = now - TimeSpan.FromTicks(ticks / 4);
                            Assert.Equal(lease is { IsEnding: false }, book.KeepAlive(id, from));
                            if (lease is { IsEnding: false })
                            {
                                lease.Ends = Later(lease.Ends, from + lease.Term);
                            }

                            break;
                        case Act.Hold:
                            Assert.Equal(lease is { IsEnding: false }, book.Hold(id));
                            if (lease is { IsEnding: false })
                            {
                                lease.Holds++;
                            }

                            break;
                        case Act.LetGo:
                            book.ReleaseHold(id, now);
                            if (lease is { Holds: > 0 })
                            {
                                lease.Holds--;
                                lease.Ends = Later(lease.Ends, now + lease.Term);
                            }

                            break;
                        case Act.TakeDue:
                            var due = plain
                                .Where(entry => entry.Value is { IsEnding: false, Holds: 0 } && entry.Value.Ends <= now)
                                .ToList();
                            foreach (
                                var entry in plain.Values.Where(entry =>
                                    entry is { IsEnding: false, Holds: > 0 } && entry.Ends <= now
                                )
                            )
                            {
                                entry.Ends = now + entry.Term;
                            }

                            Assert.Equal(
                                due.Select(entry => entry.Key).Order(),
                                book.TakeDue(now, int.MaxValue).Select(taken => taken.Id).Order()
                            );
                            due.ForEach(entry => entry.Value.IsEnding = true);
                            break;
                        case Act.PutBack:
                            book.PutBack([new DueLease(id, lease?.Created ?? 1)], now + term);
                            if (lease is { IsEnding: true })
                            {
                                (lease.IsEnding, lease.Ends) = (false, now + term);
                            }

                            break;
                        case Act.Advance:
                            now += term;
                            break;
                    }

                    Assert.Equal(plain.Count, book.Count);
                    foreach (var (known, entry) in plain)
                    {
                        var ends = entry.Holds > 0 ? Later(entry.Ends, now + entry.Term) : entry.Ends;
                        Assert.Equal((entry.Term, ends, entry.IsEnding), book.Find(known, now));
                    }

                    // Never too late: whatever can end is looked at in time.
                    if (
                        plain.Values.Where(entry => !entry.IsEnding).Select(entry => (TimeSpan?)entry.Ends).Min() is
                        { } first
                    )
                    {
                        Assert.True(book.Next <= first);
                    }
                }
            });

    [Fact]
    public void Leases_that_end_early_leave_no_places_behind()
    {
        var book = new LeaseExpiries();
        for (var id = 1; id <= 100_000; id++)
        {
            book.Add(id, id, TimeSpan.FromHours(24), TimeSpan.Zero);
            book.Remove(id, id);
        }

        Assert.Equal(0, book.Count);
        Assert.InRange(book.HeapSize, 0, 1025);
    }

    [Fact]
    public void No_more_are_taken_than_asked_for_and_the_others_stay_due()
    {
        var book = new LeaseExpiries();
        for (var id = 1; id <= 5; id++)
        {
            book.Add(id, id, TimeSpan.FromTicks(id), TimeSpan.Zero);
        }

        Assert.Equal([1L, 2, 3], book.TakeDue(TimeSpan.FromTicks(9), 3).Select(due => due.Id));
        Assert.Equal([4L, 5], book.TakeDue(TimeSpan.FromTicks(9), 3).Select(due => due.Id));
        Assert.Empty(book.TakeDue(TimeSpan.FromTicks(9), 3));
    }

    private static TimeSpan Later(TimeSpan left, TimeSpan right) => left > right ? left : right;

    private sealed record Plain(long Created, TimeSpan Term, TimeSpan Begins)
    {
        public TimeSpan Ends { get; set; } = Begins;

        public int Holds { get; set; }

        public bool IsEnding { get; set; }
    }
}
