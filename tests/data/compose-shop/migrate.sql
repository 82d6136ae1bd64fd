create table if not exists notes (note text primary key);
insert into notes values (:'owner') on conflict do nothing;
